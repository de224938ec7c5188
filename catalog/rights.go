package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/rpc"
)

// ChangeRights makes a change of roles and rights in the name of a role. edit computes it; it is called again if
// another statement was faster. The change is in force on this node when ChangeRights returns, and
// on all others but those that it names: they could not be reached.
func (st *Statements) ChangeRights(ctx context.Context, by rights.OID, edit func(*rights.Edit) error) (unheard []string, err error) {
	ctx, cancel := st.catalog.bounded(ctx)
	defer cancel()
	if err := st.catalog.Versions.Requires(ctx, state.VersionRoles, "A change of roles or rights"); err != nil {
		return nil, err
	}
	leave, ok := st.rightsQueue.enter(ctx, by)
	if !ok {
		return nil, st.catalog.ended(ctx, "change")
	}
	defer leave()
	for {
		changed, err := st.changeRights(ctx, by, edit)
		switch {
		case errors.Is(err, state.ErrRightsMovedOn):
		case err != nil || !changed:
			return nil, err
		default:
			return st.spread(ctx), nil
		}
	}
}

// changeRights computes a change from the newest state, and proposes it.
func (st *Statements) changeRights(ctx context.Context, by rights.OID, edit func(*rights.Edit) error) (changed bool, err error) {
	s, err := st.catalog.Refresh(ctx)
	if err != nil {
		return false, err
	}
	e, err := s.EditRights(by)
	if err == nil {
		err = edit(e)
	}
	if err == nil {
		err = e.CheckSize()
	}
	if err != nil {
		return false, err
	}
	ch, changed := e.Change()
	if !changed {
		return false, nil
	}
	if slices.ContainsFunc(ch.Roles, func(r rights.Role) bool { return r.HasQuota() }) {
		if err := st.catalog.Versions.Requires(ctx, state.Version6, "A quota of a role"); err != nil {
			return false, err
		}
	}
	if slices.ContainsFunc(ch.Roles, func(r rights.Role) bool { return r.MaxStoredBytes() != rights.NoLimit }) {
		if err := st.catalog.Versions.Requires(ctx, state.Version10, "The quota max_stored_bytes"); err != nil {
			return false, err
		}
	}
	entry := &state.RightsChanged{From: s.Rights().Version, Change: ch, WithinQuotas: !e.By.Super()}
	if size := len(state.EncodeChange(s.ClusterVersion(), 0, entry)); size > rpc.MaxChange {
		return false, state.Invalid(fmt.Sprintf("The change has %d bytes.", size), "Change the rights of fewer roles or streams at a time.")
	}
	_, err = st.catalog.Propose(ctx, "change", entry)
	return true, err
}
