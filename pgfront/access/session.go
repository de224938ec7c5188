package access

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query/pgerror"
)

// Session says in whose name a session acts, and what it may do (permission.go). The session's goroutine owns it.
type Session struct {
	node     *Node
	known    func() *state.Snapshot // the catalog, with the changes of the session's transaction
	user     string                 // the name that the client gave
	SignedIn rights.OID             // the role of the client; it never changes
	// Believed means that the client has not authenticated. It acts as the role walle, whatever user it names.
	Believed bool

	SessionUser, Current rights.OID // session_user and current_user
	// names holds the values of session_authorization and role from which SessionUser and Current were resolved.
	names  [2]string
	cached *rights.Actor // see Actor

	// For the audit trail:
	Missed    bool     // the statement named a stream that the role may not see
	Requested []string // the roles that the statement has asked to become
}

// NewSession returns the access of a client that has just logged in.
func (n *Node) NewSession(c *login.Client, known func() *state.Snapshot) Session {
	return Session{
		node: n, known: known, user: c.User, SignedIn: c.Role, Believed: c.Proof == login.ProofNone,
		SessionUser: c.Role, Current: c.Role, names: [2]string{c.User, settings.RoleNone},
	}
}

// ProvedSuperuser reports whether the session acts as a superuser and its client has authenticated.
func (s *Session) ProvedSuperuser() bool {
	r, ok := s.Roles().ByOID(s.Current)
	return ok && !s.Believed && r.Has(rights.Superuser)
}

// Roles returns all roles as they are now.
func (s *Session) Roles() *rights.State { return s.known().Rights() }

// Role is the role in whose name the session acts.
func (s *Session) Role() rights.OID { return s.Current }

// Actor returns current_user with all that it may do now. It costs a few comparisons, unless rights have changed.
func (s *Session) Actor() (*rights.Actor, error) {
	now := s.Roles()
	if a := s.cached; a != nil && a.State == now && a.Role.OID == s.Current {
		return a, nil
	}
	a, err := ActAs(now, s.SignedIn, s.Current)
	if err == nil {
		s.cached = a
	}
	return a, err
}

// ActAs returns the actor for role, in a session whose login role is user. If the two differ, as after SET ROLE, user
// must still be a member of role.
func ActAs(now *rights.State, user, role rights.OID) (*rights.Actor, error) {
	a, ok := now.Actor(role)
	if !ok {
		return nil, ErrRoleGone
	}
	if role != user {
		u, ok := now.Actor(user)
		if !ok {
			return nil, ErrRoleGone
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

// ErrRoleGone is the error of all statements after the role of a session was dropped.
var ErrRoleGone = &pgerror.Error{Code: pgerrcode.InsufficientPrivilege, Message: "the role of this session was dropped"}

// Become switches the session to the roles that the settings session_authorization and role name. The settings were
// checked when they were set. An unchanged name is not looked up again: the session must keep its role even if that
// role has been renamed since.
func (s *Session) Become(user, role string) {
	if user == s.user {
		s.SessionUser = s.SignedIn
	} else if s.names[0] != user {
		s.SessionUser = s.RoleNamed(user)
	}
	switch {
	case strings.EqualFold(role, settings.RoleNone):
		s.Current = s.SessionUser
	case s.names[1] != role, s.Believed && role == s.user: // a role of that name may have been created since
		s.Current = s.RoleNamed(role)
	}
	s.names = [2]string{user, role}
}

// RoleNamed returns the role with the given name. If there is none, it returns 0, which has no privileges. The user
// name of an unauthenticated client means the role walle, unless a role of that name exists.
func (s *Session) RoleNamed(name string) rights.OID {
	r, exists := s.Roles().ByName(name)
	switch {
	case name == s.user && !(exists && s.Believed):
		return s.SignedIn
	case exists:
		return r.OID
	}
	return 0
}

// RoleName is what current_user and session_user show.
func (s *Session) RoleName(role rights.OID) string {
	if role == s.SignedIn && s.Believed {
		return s.user
	}
	if r, ok := s.Roles().ByOID(role); ok {
		return r.Name
	}
	return fmt.Sprintf("unknown (OID=%d)", role)
}
