package pgfront

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/settings"
)

// access says in whose name a session acts, and what it may do (permission.go). The session's goroutine owns it.
type access struct {
	catalog  *catalog.Catalog
	user     string     // the name that the client gave
	signedIn rights.OID // the role of the client; it never changes
	// believed: the client has not proved who it is. Whatever its name, it acts as walle.
	believed bool

	session, current rights.OID    // session_user and current_user
	names            [2]string     // of session_authorization and role, when these two were found
	cached           *rights.Actor // see actor

	// For the audit trail:
	missed    bool     // the statement named a stream that the role may not see
	requested []string // the roles that the statement has asked to become
}

// newAccess returns the access of a client that has just logged in.
func newAccess(cat *catalog.Catalog, c *login.Client) access {
	return access{
		catalog: cat, user: c.User, signedIn: c.Role, believed: c.Proof == login.ProofNone,
		session: c.Role, current: c.Role, names: [2]string{c.User, settings.RoleNone},
	}
}

// provedSuperuser reports whether the client has proved that it is a superuser.
func (ac *access) provedSuperuser() bool {
	r, ok := ac.roles().ByOID(ac.signedIn)
	return ok && !ac.believed && r.Has(rights.Superuser)
}

// roles returns all roles as they are now.
func (ac *access) roles() *rights.State { return ac.catalog.Snapshot().Rights() }

// role is the role in whose name the session acts.
func (ac *access) role() rights.OID { return ac.current }

// actor returns current_user with all that it may do now. It costs a few comparisons, unless rights have changed.
func (ac *access) actor() (*rights.Actor, error) {
	now := ac.roles()
	if a := ac.cached; a != nil && a.State == now && a.Role.OID == ac.current {
		return a, nil
	}
	a, err := actAs(now, ac.signedIn, ac.current)
	if err == nil {
		ac.cached = a
	}
	return a, err
}

// actAs returns a role as an actor, for a client that has signed in as user. It may have become the role by SET ROLE,
// and has to be a member still.
func actAs(now *rights.State, user, role rights.OID) (*rights.Actor, error) {
	a, ok := now.Actor(role)
	if !ok {
		return nil, errRoleGone
	}
	if role != user {
		u, ok := now.Actor(user)
		if !ok {
			return nil, errRoleGone
		}
		if !u.Is(role) {
			return nil, &pgerror.Error{
				Code:    pgerrcode.InsufficientPrivilege,
				Message: fmt.Sprintf("role \"%s\" is not a member of role \"%s\" any more", u.Role.Name, a.Role.Name),
				Hint:    "RESET ROLE ends acting as that role.",
			}
		}
	}
	return a, nil
}

// errRoleGone is the error of all statements after the role of a session was dropped.
var errRoleGone = &pgerror.Error{Code: pgerrcode.InsufficientPrivilege, Message: "the role of this session was dropped"}

// become makes the session act as the settings session_authorization and role say. They were checked when they
// were set, and a role may have got another name since.
func (ac *access) become(user, role string) {
	if ac.names[0] != user {
		ac.session = ac.roleNamed(user)
	}
	switch {
	case strings.EqualFold(role, settings.RoleNone):
		ac.current = ac.session
	case ac.names[1] != role:
		ac.current = ac.roleNamed(role)
	}
	ac.names = [2]string{user, role}
}

// roleNamed returns the role with a name; 0, which may do nothing, if there is none any more.
func (ac *access) roleNamed(name string) rights.OID {
	if name == ac.user {
		return ac.signedIn
	}
	if r, ok := ac.roles().ByName(name); ok {
		return r.OID
	}
	return 0
}

// roleName is what current_user and session_user show.
func (ac *access) roleName(role rights.OID) string {
	if role == ac.signedIn && ac.believed {
		return ac.user
	}
	if r, ok := ac.roles().ByOID(role); ok {
		return r.Name
	}
	return fmt.Sprintf("unknown (OID=%d)", role)
}
