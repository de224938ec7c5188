package admin

import (
	"context"
	"fmt"
	"strconv"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
)

func isCatalogReplicas(opt sql.Option) bool { return opt.Name == "catalog_replicas" }

// sizeCatalog runs ALTER CLUSTER … SET (catalog_replicas = …), and also resets that option.
func sizeCatalog(ctx context.Context, s Session, stmt *AlterClusterStmt) error {
	replicas, err := readCatalogReplicas(stmt)
	if err != nil {
		return err
	}
	if err := checkThisCluster(s, stmt, "catalog_replicas"); err != nil {
		return err
	}
	if err := s.Cluster().Catalog.Statements.SizeSystem(ctx, replicas); err != nil {
		return err
	}
	if replicas > 0 {
		noticeEven(s, "catalog", replicas)
	}
	return nil
}

// readCatalogReplicas returns the number that a statement sets; 0 for RESET.
func readCatalogReplicas(stmt *AlterClusterStmt) (replicas int, err error) {
	options, sets := stmt.options()
	for _, opt := range options {
		if !isCatalogReplicas(opt) {
			return 0, sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of this cluster", opt.Name))
		}
		if !sets {
			continue
		}
		if replicas, err = strconv.Atoi(opt.Value); err != nil || replicas < 1 || replicas > state.SystemReplicasMax {
			return 0, sql.InvalidValue(stmt, opt, fmt.Sprintf("The catalog has from 1 to %d replicas.", state.SystemReplicasMax))
		}
	}
	return replicas, nil
}
