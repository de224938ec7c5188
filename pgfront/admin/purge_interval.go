package admin

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
)

func isPurgeInterval(opt sql.Option) bool { return opt.Name == "purge_interval" }

// setPurgeInterval runs ALTER CLUSTER … SET (purge_interval = …), and RESET of that option.
func setPurgeInterval(ctx context.Context, s Session, stmt *AlterClusterStmt) (err error) {
	options, sets := stmt.options()
	if len(options) > 1 {
		return sql.OptionError(stmt, options[1], `option "purge_interval" needs a statement of its own`)
	}
	var interval time.Duration
	if sets {
		interval, err = deleteAfterOption(stmt, options[0])
		if err != nil || interval < time.Second {
			return sql.InvalidValue(stmt, options[0], "Give at least a second, with its unit, such as '1d'. Or use RESET (purge_interval).")
		}
	}
	if err := checkThisCluster(s, stmt, "purge_interval"); err != nil {
		return err
	}
	c := s.Cluster().Catalog
	if err := c.Versions.Requires(ctx, state.Version11, "A purge"); err != nil {
		return err
	}
	_, err = c.Propose(ctx, "alter", &state.PurgeIntervalSet{Interval: interval})
	return err
}
