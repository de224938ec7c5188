package rights

import "fmt"

// Error says why a statement about roles or rights is refused. The texts are PostgreSQL's.
type Error struct {
	Reason  Reason
	Message string
	Detail  string
	Hint    string
}

func (e *Error) Error() string { return e.Message }

// Reason is a kind of error, or of a notice.
type Reason uint8

const (
	Told           Reason = iota // a notice: nothing was wrong
	Warned                       // a warning
	NothingGranted               // a warning: the grantor does not have all of the privileges
	NothingRevoked               // the same for REVOKE
	NoRole                       // a role does not exist
	RoleExists                   // a role exists already
	ReservedName                 // a name that only the system may use
	Denied                       // the acting role may not do this
	Needed                       // objects depend on a role, or other grants depend on a grant
	BadGrant                     // an invalid grant, such as a cycle of memberships
	BadPrivilege                 // an unknown name of a privilege
	BadValue                     // an invalid value of an option
	InUse                        // the role is that of the session
	NotHere                      // a feature of PostgreSQL that is not supported
	NoStream                     // a stream does not exist
	TooLarge                     // beyond a limit of limits.go
	LocksOut                     // the role walle could not log in any more
)

func errorf(why Reason, format string, args ...any) *Error {
	return &Error{Reason: why, Message: fmt.Sprintf(format, args...)}
}

func (e *Error) withDetail(detail string) *Error {
	e.Detail = detail
	return e
}

func (e *Error) withHint(hint string) *Error {
	e.Hint = hint
	return e
}

// tell adds a notice, or a warning.
func (e *Edit) tell(why Reason, format string, args ...any) {
	e.Notices = append(e.Notices, errorf(why, format, args...))
}
