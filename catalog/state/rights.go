package state

import (
	"errors"
	"iter"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// RightsChanged is the effect of a statement about roles or rights. The statement's node computes the change from a
// rights.State, and the entry has no effect if that State is no longer the current one. So the fold need not know the
// rules of GRANT, which may differ between releases.
type RightsChanged struct {
	From replication.EntryID // the version of that State
	rights.Change
	// WithinQuotas refuses the change if it gives a role more streams than it may own. It is false for a superuser,
	// who may exceed quotas.
	WithinQuotas bool
}

// ErrRightsMovedOn is the outcome of a RightsChanged that was computed from outdated rights. The statement then
// computes its change again.
var ErrRightsMovedOn = errors.New("another statement has changed roles or rights at the same time")

func (f *Fold) changeRights(e *replication.Entry, c *RightsChanged) Outcome {
	if c.From != f.now.rights.Version || f.inUse(c.Dropped) {
		return Outcome{Err: &api.Error{Op: "change", Kind: api.KindInvalid, Err: ErrRightsMovedOn}}
	}
	return Outcome{Err: f.setRights(e, c)}
}

// setRights applies a RightsChanged. It changes nothing if it fails.
func (f *Fold) setRights(e *replication.Entry, c *RightsChanged) error {
	if c.WithinQuotas {
		if err := f.now.checkTransfers(&c.Change); err != nil {
			return err
		}
	}
	f.now.rights = f.now.rights.With(&c.Change, e.ID)
	for i := range c.Streams {
		for _, id := range c.Streams[i].Streams {
			// Skip a stream that has been dropped meanwhile, as if the statement had run before the drop.
			if old, ok := f.now.byID.Get(id); ok {
				d := *old
				d.Access = c.Streams[i].Access
				f.revise(&d) // otherwise a restore from the archive would bring back a revoked grant
				f.put(&d)
			}
		}
	}
	return nil
}

// inUse reports whether a stream belongs to one of the roles, or has a grant to or from one. A stream may have
// been created since the statement looked.
func (f *Fold) inUse(roles []rights.OID) bool {
	refers := func(d *Desc) bool { return slices.ContainsFunc(roles, d.Access.RefersTo) }
	return len(roles) > 0 && slices.ContainsFunc(f.now.byID.Values(), refers)
}

// ForRights returns d as package rights sees it.
func (d *Desc) ForRights() rights.Stream {
	return rights.Stream{ID: d.ID, Name: d.Name, Consumer: d.Consumer != nil, Access: d.Access}
}

// EditRights begins a change of roles and rights on behalf of the given role.
func (s *Snapshot) EditRights(by rights.OID) (*rights.Edit, error) {
	return s.rights.NewEdit(by, rightsStreams{s})
}

// rightsStreams is a snapshot as package rights sees it.
type rightsStreams struct{ *Snapshot }

func (s rightsStreams) Find(name string) (rights.Stream, bool) {
	d, ok := s.Stream(name)
	return d.ForRights(), ok
}

func (s rightsStreams) All() iter.Seq[rights.Stream] {
	return func(yield func(rights.Stream) bool) {
		for d := range s.Logs() {
			if !d.IsNameless() && !yield(d.ForRights()) {
				return
			}
		}
	}
}
