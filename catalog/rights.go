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

// ChangeRights changes roles and rights in the name of a role. edit computes the change, and is called again if another
// statement was faster. When ChangeRights returns, the change is in force on all nodes except the unheard ones, which
// could not be reached. It asks the nodes even if nothing was left to change, because the statement may repeat one that
// has not reached all of them.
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
		err := st.changeRights(ctx, by, edit)
		if err == nil {
			return st.spread(ctx), nil
		}
		if !errors.Is(err, state.ErrRightsMovedOn) {
			return nil, err
		}
	}
}

// changeRights computes a change from the newest state, and proposes it.
func (st *Statements) changeRights(ctx context.Context, by rights.OID, edit func(*rights.Edit) error) error {
	s, err := st.catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	e, err := s.EditRights(by)
	if err == nil {
		err = edit(e)
	}
	if err == nil {
		err = e.CheckSize()
	}
	if err != nil {
		return err
	}
	ch, changed := e.Change()
	if !changed {
		return nil
	}
	if slices.ContainsFunc(ch.Roles, func(r rights.Role) bool { return r.HasQuota() }) {
		if err := st.catalog.Versions.Requires(ctx, state.Version6, "A quota of a role"); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(ch.Roles, func(r rights.Role) bool { return r.MaxStoredBytes() != rights.NoLimit }) {
		if err := st.catalog.Versions.Requires(ctx, state.Version10, "The quota max_stored_bytes"); err != nil {
			return err
		}
	}
	entry := &state.RightsChanged{From: s.Rights().Version, Change: ch, WithinQuotas: !e.By.Super()}
	if size := len(state.EncodeChange(s.ClusterVersion(), 0, entry)); size > rpc.MaxChange {
		return state.Invalid(fmt.Sprintf("The change has %d bytes.", size), "Change the rights of fewer roles or streams at a time.")
	}
	_, err = st.catalog.Propose(ctx, "change", entry)
	return err
}
