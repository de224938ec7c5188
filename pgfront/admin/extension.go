package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
)

// CreateExtension answers as PostgreSQL does for an extension that is installed.
func CreateExtension(_ context.Context, s Session, stmt *sql.CreateExtension) error {
	return skipIf(s, stmt.IfNotExists, pgerror.Newf(pgerrcode.DuplicateObject, "extension \"%s\" already exists", stmt.Name))
}
