package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// postgresql is a primary that waits for one of its two standbys. All sessions insert into one table.
type postgresql struct {
	sqlClient
	third *pgrig.Server
}

func (p *postgresql) start(ctx context.Context, s *rig.Site) (string, error) {
	hosts, err := newHosts(s)
	pg, missing := pgrig.New(s.Path("postgresql"), installed.Supported())
	if err := errors.Join(err, missing); err != nil {
		return "", err
	}
	var all [servers]*pgrig.Server
	for i, h := range hosts {
		if i == 0 {
			all[i], err = pg.Init(ctx, "primary", h.Addr(0),
				"max_connections=300", "shared_buffers=512MB", "max_wal_size=4GB", "wal_keep_size=2GB",
				"synchronous_standby_names=ANY 1 (*)")
		} else {
			all[i], err = pg.InitStandby(ctx, fmt.Sprint("standby", i), h.Addr(0), all[0])
		}
		if err != nil {
			return "", err
		}
		s.OnClose(all[i].Stop)
		if err := all[i].Start(ctx); err != nil {
			return "", err
		}
	}
	p.third = all[2]
	p.sqlClient = sqlClient{addr: hosts[0].Addr(0), url: all[0].DSN(), shared: true, create: []string{
		"CREATE TABLE IF NOT EXISTS {log} (entry_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, data bytea)"}}
	p.schema.before = []string{
		"CREATE TABLE orders (entry_id bigserial, id bigint PRIMARY KEY, kind text, body jsonb)",
		"CREATE TABLE events (entry_id bigserial PRIMARY KEY, " + eventColumns + ")",
	}
	p.schema.after = []string{"CREATE INDEX ON events (k, entry_id)", "VACUUM ANALYZE events", "CHECKPOINT"}
	return versionWhenReady(ctx, func(ctx context.Context) error {
		return p.holds(ctx, "SELECT count(*) = 2 FROM pg_stat_replication WHERE sync_state = 'quorum'")
	}, filepath.Join(pg.Bin, "postgres"), "--version")
}

func (p *postgresql) stopThird() (start func(context.Context) error, err error) {
	return p.third.Start, p.third.Stop()
}

// hasCaughtUp allows for the appends that go on meanwhile.
func (p *postgresql) hasCaughtUp(ctx context.Context, _ string) error {
	return p.holds(ctx, "SELECT count(*) = 2 FROM pg_stat_replication WHERE pg_current_wal_lsn() - flush_lsn < 1e6")
}
