package admin

import (
	"context"

	"github.com/walle-log/walle/pgfront/sql"
)

func isHomeRegion(opt sql.Option) bool { return opt.Name == "home_region" }

// setHomeRegion runs ALTER CLUSTER … SET (home_region = …), and RESET of that option.
func setHomeRegion(ctx context.Context, s Session, stmt *AlterClusterStmt) error {
	options, sets := stmt.options()
	if len(options) > 1 {
		return sql.OptionError(stmt, options[1], `option "home_region" needs a statement of its own`)
	}
	var region string
	if sets {
		region = options[0].Value
	}
	if sets && region == "" {
		return sql.InvalidValue(stmt, options[0], "Name a region, or use RESET (home_region).")
	}
	if err := checkThisCluster(s, stmt, "home_region"); err != nil {
		return err
	}
	return s.Cluster().Catalog.Statements.SetHome(ctx, region)
}
