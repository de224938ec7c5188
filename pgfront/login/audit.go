package login

import (
	"errors"
	"net"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// auditRefusal logs a refused client. A client that disconnects by itself is not logged, because psql does that
// before it prompts for a password.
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

// passwordProblem returns why a role's password was refused. It is for the operator's log, and must not reach the
// client.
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
