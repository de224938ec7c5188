package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// This file has the statements about roles. Package catalog/rights implements their effects and their permission
// checks.

// changeRights applies edit to the roles and rights. The parameter takes is true if the change removes rights. If some
// nodes have not learned of such a change, the client gets a warning or an unknown outcome: see judgeUnheardRights.
func changeRights(ctx context.Context, s Session, takes bool, edit func(*rights.Edit) error) error {
	var notices []*rights.Error
	var scope rights.Scope
	unheard, err := s.Statements().ChangeRights(ctx, s.Role(), func(e *rights.Edit) error {
		e.SessionUser, e.WithoutCertificates = s.SessionUser(), s.Cluster().WithoutCertificates
		err := edit(e)
		notices, scope = e.Notices, e.Scope()
		return err
	})
	if refused, ok := errors.AsType[*rights.Error](err); ok {
		return explainNoRole(s, rightsError(refused))
	}
	if err != nil {
		return err
	}
	for _, n := range notices {
		severity := "WARNING"
		if n.Reason == rights.Told {
			severity = "NOTICE"
		}
		s.Notice(severity, rightsError(n))
	}
	if d := s.Draft(); d != nil && takes {
		d.Revoked = append(d.Revoked, scope)
	} else if takes {
		return judgeUnheardRights(s, unheard, scope)
	}
	return nil
}

// explainNoRole adds a hint to the error that there is no role with the name of the session's own user.
func explainNoRole(s Session, e *pgerror.Error) *pgerror.Error {
	if e.Code == pgerrcode.UndefinedObject && e.Message == fmt.Sprintf("role \"%s\" does not exist", s.User()) {
		e.Hint = fmt.Sprintf("This session acts as the role %s. Make a role of its name with CREATE USER.", rights.BootstrapName)
	}
	return e
}

// rightsCodes are the SQLSTATEs of the errors and notices about roles and rights.
var rightsCodes = map[rights.Reason]string{
	rights.Told:           pgerrcode.SuccessfulCompletion,
	rights.Warned:         pgerrcode.Warning,
	rights.NothingGranted: pgerrcode.PrivilegeNotGranted,
	rights.NothingRevoked: pgerrcode.PrivilegeNotRevoked,
	rights.NoRole:         pgerrcode.UndefinedObject,
	rights.RoleExists:     pgerrcode.DuplicateObject,
	rights.ReservedName:   pgerrcode.ReservedName,
	rights.Denied:         pgerrcode.InsufficientPrivilege,
	rights.Needed:         pgerrcode.DependentObjectsStillExist,
	rights.BadGrant:       pgerrcode.InvalidGrantOperation,
	rights.BadPrivilege:   pgerrcode.SyntaxError,
	rights.BadValue:       pgerrcode.InvalidParameterValue,
	rights.InUse:          pgerrcode.ObjectInUse,
	rights.NotHere:        pgerrcode.FeatureNotSupported,
	rights.NoStream:       pgerrcode.UndefinedTable,
	rights.TooLarge:       pgerrcode.ProgramLimitExceeded,
	rights.LocksOut:       pgerrcode.ObjectNotInPrerequisiteState,
}

func rightsError(e *rights.Error) *pgerror.Error {
	return &pgerror.Error{Code: rightsCodes[e.Reason], Message: e.Message, Detail: e.Detail, Hint: e.Hint}
}

// roleName is the name of the role that a statement means.
func roleName(e *rights.Edit, r sql.Role) string {
	switch r.As {
	case sql.RoleCurrent:
		return e.By.Role.Name
	case sql.RoleSession:
		return e.SessionUserName()
	}
	return r.Name
}

func roleNames(e *rights.Edit, roles []sql.Role) []string {
	names := make([]string, len(roles))
	for i, r := range roles {
		names[i] = roleName(e, r)
	}
	return names
}

// CreateRole runs CREATE ROLE.
func CreateRole(ctx context.Context, s Session, stmt *sql.CreateRole) error {
	// Without certificates, the first password locks out the clients that name no role.
	locksOut := slices.ContainsFunc(stmt.Options, func(o sql.RoleOption) bool { return o.Name == "password" }) &&
		!s.Cluster().Catalog.Snapshot().Rights().HasHadPasswords()
	return changeRights(ctx, s, locksOut, func(e *rights.Edit) error {
		o, err := roleOptions(s, e, stmt, stmt.Options)
		if err != nil {
			return err
		}
		if stmt.User && (o.Set|o.Clear)&rights.Login == 0 {
			o.Set |= rights.Login
		}
		return e.CreateRole(stmt.Role, o)
	})
}

// AlterRole runs ALTER ROLE with options.
func AlterRole(ctx context.Context, s Session, stmt *sql.AlterRole) error {
	return changeRights(ctx, s, true, func(e *rights.Edit) error {
		o, err := roleOptions(s, e, stmt, stmt.Options)
		if err != nil {
			return err
		}
		name := roleName(e, stmt.Role)
		if stmt.Drop {
			return e.RevokeRoles(rights.Membering{Roles: []string{name}, Members: o.Members})
		}
		return e.AlterRole(name, o)
	})
}

// roleAttributes are the options that are on or off.
var roleAttributes = map[string]rights.Attributes{
	"superuser": rights.Superuser, "inherit": rights.Inherit, "createrole": rights.CreateRole, "createdb": rights.CreateDB,
	"canlogin": rights.Login, "isreplication": rights.Replication, "bypassrls": rights.BypassRLS,
}

// roleOptions reads the options of CREATE and ALTER ROLE.
func roleOptions(
	s Session, e *rights.Edit, stmt sql.Statement, options []sql.RoleOption,
) (o rights.RoleOptions, err error) {
	seen := make(map[string]bool)
	for _, opt := range options {
		if seen[opt.Name] {
			return o, &pgerror.Error{
				Code:     pgerrcode.SyntaxError,
				Message:  "conflicting or redundant options",
				Position: stmt.Position(opt.Location),
			}
		}
		seen[opt.Name] = true
		if err := readRoleOption(s, e, &o, opt); err != nil {
			return o, err
		}
	}
	return o, nil
}

func readRoleOption(s Session, e *rights.Edit, o *rights.RoleOptions, opt sql.RoleOption) error {
	if attribute := roleAttributes[opt.Name]; attribute != 0 {
		if opt.Value == "true" {
			o.Set |= attribute
		} else {
			o.Clear |= attribute
		}
		return nil
	}
	switch opt.Name {
	case "password":
		verifier, err := verifierOf(e, opt)
		o.Verifier, o.EmptyPassword = &verifier, verifier == "" && opt.Kind == sql.OptionString
		return err
	case "connectionlimit":
		limit, err := strconv.Atoi(opt.Value)
		o.ConnectionLimit = &limit
		return err
	case "validuntil":
		at, err := s.Codec().ParseText(datum.TimestamptzOID, opt.Value)
		if err == nil {
			o.ValidUntil = &rights.Expiry{Set: true, At: at.Micros()}
		}
		return err
	case "addroleto":
		o.In = roleNames(e, opt.Roles)
	case "rolemembers":
		o.Members = roleNames(e, opt.Roles)
	case "adminmembers":
		o.Admins = roleNames(e, opt.Roles)
	case "sysid":
		e.Notices = append(e.Notices, &rights.Error{Message: "SYSID can no longer be specified"})
	default:
		return pgerror.Unsupported("option \"%s\" of a role", opt.Name)
	}
	return nil
}

// verifierOf returns the verifier to store for a password, or "" for no password. Its errors never contain any part
// of the password.
func verifierOf(e *rights.Edit, opt sql.RoleOption) (string, error) {
	switch _, isVerifier := password.Parse(opt.Value); {
	case opt.Kind != sql.OptionString: // NULL
		return "", nil
	case password.IsEmpty(opt.Value):
		e.Notices = append(e.Notices, &rights.Error{Message: "empty string is not a valid password, clearing password"})
		return "", nil
	case isVerifier:
		return opt.Value, nil
	case password.IsMD5(opt.Value):
		return "", &pgerror.Error{
			Code:    pgerrcode.FeatureNotSupported,
			Message: "passwords with an MD5 hash are not supported",
			Hint:    "Give the password itself, or a SCRAM-SHA-256 verifier, as \\password of psql does with password_encryption = 'scram-sha-256'.",
		}
	}
	return password.Verifier(opt.Value)
}

// SetRoleDefault runs ALTER ROLE … SET and RESET.
func SetRoleDefault(ctx context.Context, s Session, stmt *sql.SetRoleDefault) error {
	return changeRights(ctx, s, false, func(e *rights.Edit) error {
		if stmt.Role == (sql.Role{}) {
			return pgerror.Unsupported("ALTER ROLE ALL SET")
		}
		if stmt.Database != "" && stmt.Database != s.Cluster().Database && stmt.Database != s.Database() {
			return pgerror.Newf(pgerrcode.InvalidCatalogName, "database \"%s\" does not exist", stmt.Database)
		}
		return setRoleDefault(s, e, roleName(e, stmt.Role), stmt.Set)
	})
}

func setRoleDefault(s Session, e *rights.Edit, role string, stmt sql.Statement) error {
	switch stmt := stmt.(type) {
	case *sql.Set:
		setting, err := s.RoleDefault(stmt)
		switch {
		case err != nil:
			return err
		case stmt.Default:
			return resetRoleDefaults(s, e, role, &sql.Reset{Name: stmt.Name})
		}
		return e.SetRole(role, setting)
	case *sql.Reset:
		return resetRoleDefaults(s, e, role, stmt)
	}
	return pgerror.Unsupported("ALTER ROLE … SET of a transaction's modes").
		WithHint("Set default_transaction_read_only, default_transaction_isolation or default_transaction_deferrable.")
}

// resetRoleDefaults runs ALTER ROLE … RESET. It checks the right to remove each parameter by its stored name,
// whichever alias the statement uses. As in PostgreSQL, RESET ALL silently keeps the parameters that the session may
// not change.
func resetRoleDefaults(s Session, e *rights.Edit, role string, stmt *sql.Reset) error {
	if err := s.MayResetDefault(stmt.Name); err != nil {
		return err
	}
	return e.ResetRole(role, func(stored string) bool {
		named := stmt.All || settings.SameParameter(stored, stmt.Name)
		return !named || s.MayResetDefault(stored) != nil
	})
}

// RenameRole runs ALTER ROLE … RENAME.
func RenameRole(ctx context.Context, s Session, stmt *sql.RenameRole) error {
	return changeRights(ctx, s, false, func(e *rights.Edit) error { return e.RenameRole(stmt.Role, stmt.To) })
}

// DropRole runs DROP ROLE.
func DropRole(ctx context.Context, s Session, stmt *sql.DropRole) error {
	return changeRights(ctx, s, true, func(e *rights.Edit) error {
		for _, r := range stmt.Roles {
			if r.As != sql.RoleNamed || r.Name == "public" {
				return &pgerror.Error{
					Code:    pgerrcode.InvalidParameterValue,
					Message: "cannot use special role specifier in DROP ROLE",
				}
			}
		}
		return e.DropRoles(roleNames(e, stmt.Roles), stmt.IfExists)
	})
}

// GrantRole runs GRANT and REVOKE of a role.
func GrantRole(ctx context.Context, s Session, stmt *sql.GrantRole) error {
	return changeRights(ctx, s, stmt.Revoke, func(e *rights.Edit) error {
		m := rights.Membering{Roles: stmt.Roles, Members: roleNames(e, stmt.To)}
		if stmt.GrantedBy != nil {
			m.GrantedBy = roleName(e, *stmt.GrantedBy)
		}
		for _, o := range stmt.Options {
			switch {
			case o.Name == "admin":
				m.Admin = stmt.Revoke || o.Value == "true"
				m.NoAdmin = !m.Admin
			case stmt.Revoke || o.Value != "true" || o.Name != "inherit" && o.Name != "set":
				return pgerror.Unsupported("option \"%s\" of a membership", o.Name)
			case o.Name == "inherit":
				m.Inherit = true
			}
		}
		if stmt.Revoke {
			return e.RevokeRoles(m)
		}
		return e.GrantRoles(m)
	})
}

// RestoreRoles adds the roles of a backup that do not exist, and names them to the client. It returns their number.
func RestoreRoles(ctx context.Context, s Session, dump *rights.Dump, onlyMissing bool) (int, error) {
	var restored []string
	err := changeRights(ctx, s, false, func(e *rights.Edit) (err error) {
		restored, err = e.Restore(dump, onlyMissing)
		return err
	})
	if err != nil {
		return 0, err
	}
	for _, name := range restored {
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "role \"%s\" is restored", name))
	}
	return len(restored), nil
}
