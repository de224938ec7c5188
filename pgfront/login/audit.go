package login

import (
	"errors"
	"net"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// auditRefusal notes a client that is refused. One that leaves by itself is not noted: psql does so to prompt for a
// password.
func (a *Authenticator) auditRefusal(from net.Addr, startup Startup, why error) {
	told, ok := errors.AsType[*pgerror.Error](why)
	if !ok {
		return
	}
	about := []any{
		"role", startup.User, "client", from.String(), "database", startup.Database,
		"outcome", told.Code, "error", told.Message,
	}
	if told.Detail != "" {
		about = append(about, "detail", told.Detail)
	}
	if told.Code == pgerrcode.InvalidPassword {
		about = append(about, "reason", a.passwordProblem(startup.User))
	}
	a.cfg.Audit("login refused", about...)
}

// passwordProblem tells the operator why the password of a role was not accepted. The client must not know.
func (a *Authenticator) passwordProblem(role string) string {
	r, exists := a.cfg.Catalog.Roles().ByName(role)
	switch {
	case !exists:
		return "there is no such role"
	case r.Verifier == "":
		return "the role has no password"
	case r.ValidUntil.Passed(time.Now()):
		return "the password has expired"
	}
	return "the password is wrong"
}
