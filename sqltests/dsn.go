package sqltests

import (
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
)

// SplitDSN returns a DSN for each host that dsn names: the nodes, in order.
func SplitDSN(dsn string) ([]string, error) {
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, fmt.Errorf("dsn %q: %w", dsn, err)
	}
	var dsns []string
	for _, h := range pghost.List(cfg) {
		settings := fmt.Sprintf("host=%s port=%d user=%s dbname=%s", quote(h[0].Host), h[0].Port, quote(cfg.User), quote(cfg.Database))
		if cfg.Password != "" {
			settings += " password=" + quote(cfg.Password)
		}
		if cfg.TLSConfig == nil {
			settings += " sslmode=disable"
		}
		dsns = append(dsns, settings)
	}
	return dsns, nil
}

// quote writes v as a value of a keyword DSN.
func quote(v string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(v) + "'"
}
