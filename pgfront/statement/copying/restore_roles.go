package copying

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/pgerror"
)

// COPY walle.restore_roles FROM STDIN (FORMAT binary) takes one row with a rights.Dump as JSON, and restores its
// roles in one change of the catalog. The dump is sent as data because logs and views would show the statement's
// text. With the option roles 'missing', only roles that do not exist yet are restored: see rights.Edit.Restore.

const restoreRolesName = "restore_roles"

func planRestoreRoles(s *session.Session, stmt *sql.Copy) (statement.Plan, error) {
	p := &Plan{session: s, stmt: stmt, width: 1}
	for _, opt := range stmt.Options {
		switch {
		case opt.Name == "format" && opt.Value == "binary":
			p.options.Format = copyformat.Binary
		case opt.Name == "roles" && opt.Value == "missing":
			p.onlyMissing = true
		default:
			return nil, sql.InvalidValue(stmt, opt, hintRestore)
		}
	}
	if p.options.Format != copyformat.Binary {
		return nil, &pgerror.Error{Code: pgerrcode.SyntaxError,
			Message: "COPY walle.restore_roles needs the option FORMAT binary", Hint: hintRestore}
	}
	return p, nil
}

func (p *Plan) restoreRoles(ctx context.Context, client Client) (int64, error) {
	s := p.session
	if err := s.Access().MustBeSuper(p.stmt); err != nil {
		return 0, err
	}
	var dump *rights.Dump
	err := p.receiveBinary(ctx, client, restoreRolesName, []string{"dump"}, func(_ *copyIn, fields [][]byte) (err error) {
		if dump != nil || len(fields) != 1 {
			return errNotOneDump
		}
		dump, err = parseRoles(fields[0])
		return err
	})
	if err == nil && dump == nil {
		err = errNotOneDump
	}
	if err != nil {
		return 0, failure.Ended(ctx, err)
	}
	restored, err := admin.RestoreRoles(ctx, s.Admin(), dump, p.onlyMissing)
	if err != nil {
		return 0, failure.Ended(ctx, err)
	}
	return int64(restored), nil
}

var errNotOneDump = &pgerror.Error{Code: pgerrcode.BadCopyFileFormat,
	Message: "COPY walle.restore_roles takes one row with one column", Hint: hintRestore}

func parseRoles(data []byte) (*rights.Dump, error) {
	var dump rights.Dump
	if err := parseStrictly(data, &dump); err != nil {
		return nil, pgerror.Newf(pgerrcode.BadCopyFileFormat, "invalid dump of roles: %v", err)
	}
	for _, r := range dump.Roles {
		if _, ok := password.Parse(r.Verifier); !ok && r.Verifier != "" {
			return nil, pgerror.Newf(pgerrcode.BadCopyFileFormat, "the password verifier of role %q is invalid", r.Name)
		}
	}
	return &dump, nil
}

// parseStrictly refuses unknown fields: they come from a newer release, and may restrict what a role can do.
func parseStrictly(data []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(to)
}
