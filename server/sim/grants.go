package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// grant creates a role that is named after the statement's number, and lets that role read the stream.
func (c *client) grant() {
	c.do(&statement{verb: grant, name: c.name}, func(ctx context.Context, s *statement) (state.Desc, error) {
		edit := func(e *rights.Edit) error {
			if err := e.CreateRole(s.grantee(), rights.RoleOptions{}); err != nil {
				return err
			}
			return e.Grant(rights.Grant{Kind: rights.Streams, Streams: []string{s.name}, To: []string{s.grantee()}})
		}
		_, err := c.world.transact(ctx, c.session, s.number, func(st *catalog.Statements) (state.Desc, error) {
			_, err := st.ChangeRights(ctx, rights.Bootstrap, edit)
			return state.Desc{}, err
		})
		if refused, ok := errors.AsType[*rights.Error](err); ok && refused.Reason == rights.NoStream {
			err = &engine.Error{Op: "grant", Kind: engine.KindNoStream, Name: s.name, Err: err}
		}
		return state.Desc{}, err
	})
}

func (s *statement) grantee() string { return fmt.Sprint("role", s.number) }

// checkGrants compares the roles and grants at the end with what clients were told. Two statements at the same
// time must not undo each other, and a rename or a move must not lose a grant.
func checkGrants(statements []*statement, end *state.Snapshot) error {
	granted := make(map[rights.OID]bool)
	for d := range end.Streams() {
		for _, item := range d.Access.ACL {
			granted[item.Grantee] = true
		}
	}
	dropped := slices.ContainsFunc(statements, func(s *statement) bool { return s.verb == drop && s.outcome != refused && s.outcome != missing })
	for _, s := range statements {
		if s.verb != grant || s.outcome == unknown || s.outcome == open {
			continue
		}
		role, exists := end.Rights().ByName(s.grantee())
		switch {
		case exists != (s.outcome == done):
			return fmt.Errorf("%v\nits role exists: %v", s, exists)
		case exists && !granted[role.OID] && !dropped:
			return fmt.Errorf("%v\nits role has no rights, although no stream was dropped", s)
		}
	}
	return nil
}
