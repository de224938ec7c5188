package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// CreateExtension answers as PostgreSQL does for an extension that is installed. Migrations expect a new database to lack
// uuid-ossp and pgcrypto, so creating those always succeeds.
func CreateExtension(_ context.Context, s Session, stmt *sql.CreateExtension) error {
	if stmt.Name == "uuid-ossp" || stmt.Name == "pgcrypto" {
		return nil
	}
	return skipIf(s, stmt.IfNotExists, pgerror.Newf(pgerrcode.DuplicateObject, "extension \"%s\" already exists", stmt.Name))
}
