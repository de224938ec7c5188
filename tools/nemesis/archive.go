package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/seaweedfs"
	"github.com/walle-log/walle/tools/rig/network"
)

// An objectStore holds the cluster's archive. The nodes reach it through a proxy on the clients' host, so the faults of
// the clients' links hit it too.
type objectStore struct {
	server *seaweedfs.Server
	proxy  *seaweedfs.Proxy
}

func (c *cluster) openObjectStore(ctx context.Context) (*objectStore, error) {
	l, err := c.listenBesideClients()
	if err != nil {
		return nil, err
	}
	server, err := seaweedfs.Open(ctx, filepath.Join(c.cfg.dir, "store"))
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return &objectStore{server, server.Proxy(l)}, nil
}

func (c *cluster) listenBesideClients() (l net.Listener, err error) {
	if c.network == nil {
		return net.Listen("tcp", "127.0.0.1:0")
	}
	err = c.network.Within(0, func() (err error) {
		l, err = net.Listen("tcp", network.HostIP(0)+":0")
		return err
	})
	return l, err
}

func (o *objectStore) Close() error { return errors.Join(o.proxy.Close(), o.server.Close()) }

func (o *objectStore) impose(f seaweedfs.Fault, what string) (strike, error) {
	o.proxy.Impose(f)
	return strike{what: what, heal: surely(func() { o.proxy.Impose(seaweedfs.Fault{}) })}, nil
}

func storeAway(s *scene) (strike, error) {
	return s.cluster.store.impose(seaweedfs.Fault{Away: true}, "the store breaks every connection")
}

func storeSlow(s *scene) (strike, error) {
	delay := s.upTo(4 * time.Second).Round(time.Millisecond)
	return s.cluster.store.impose(seaweedfs.Fault{Delay: delay}, fmt.Sprintf("each request takes %v longer", delay))
}

func storeLossy(s *scene) (strike, error) {
	return s.cluster.store.impose(seaweedfs.Fault{Loss: 0.5}, "half of the store's answers are lost")
}

func storeKill(s *scene) (strike, error) {
	server := s.cluster.store.server
	server.Kill()
	return strike{what: "the store is killed", heal: func() error { return server.Start(s.operator.ctx) }}, nil
}

// agingLimit archives a stream with a retention before that trims it.
const agingLimit = "SET (local_retention = '500ms')"

// useArchive sets the archive, and gives the streams local limits. Beyond local_bytes even the newest entries are
// evicted, which consumers and workers have yet to read. The dormant stream stays local, so that its copies take time.
func (r *run) useArchive(ctx context.Context) error {
	statements := []string{fmt.Sprintf(
		"ALTER CLUSTER SET (archive = 's3://%s/nemesis', archive_endpoint = '%s', archive_delete_after = '2s')",
		seaweedfs.Bucket, r.cluster.store.proxy.URL)}
	for i, s := range r.streams {
		limit := "local_retention = '2s'"
		if s.Shared || i%3 == 0 {
			limit = "local_bytes = '16kB'"
		}
		if !s.idle {
			statements = append(statements, fmt.Sprintf("ALTER STREAM %s SET (%s)", s.Name, limit))
		}
	}
	for _, a := range r.aging {
		statements = append(statements, "ALTER STREAM "+a.Name+" "+agingLimit)
	}
	for _, sql := range statements {
		if err := r.newOperator(ctx).on(r.cluster.nodes[0], statement(sql)); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// judgeArchive fails unless the clients have met the archive, and archiving has survived the faults. It must precede the
// judge's own reads.
func (r *run) judgeArchive(ctx context.Context) {
	const (
		behind = `SELECT format('%s has entries %s to %s on its nodes', name, first_local_entry_id, tail_entry_id)
			FROM walle.streams WHERE local_retention_ms > 0 AND first_local_entry_id < tail_entry_id`
		count = "SELECT coalesce(sum(first_local_entry_id - first_entry_id), 0)::bigint FROM walle.streams"
	)
	var evicted int64
	operator, traffic := r.newOperator(ctx), r.cluster.store.proxy.TakeTraffic()
	operator.patience = judgePatience
	err := errors.Join(
		operator.anywhere("count the evicted entries", func(ctx context.Context, conn *pgx.Conn) error {
			return conn.QueryRow(ctx, count).Scan(&evicted)
		}),
		operator.anywhere("adopt the archive", r.adoptIfForeign),
		operator.anywhere("old entries are evicted", noRows(behind)))
	r.say("archive: %d entries were only there; %d objects written, %d deleted, %d requests of readers",
		evicted, traffic.Puts, traffic.Deletes, traffic.Seeks)
	if err != nil {
		r.fail("%v", err)
	} else if evicted == 0 || traffic.Seeks == 0 {
		r.fail("the archive was not tested: nothing was evicted, or nothing was read from it")
	}
}

// adoptIfForeign does what walle status asks for. A cluster registers its nodes in the archive only after 45 s without a
// restart of all of them, and the faults may replace the registered ones sooner.
func (r *run) adoptIfForeign(ctx context.Context, conn *pgx.Conn) error {
	foreign, err := texts(ctx, conn, "SELECT location FROM walle.archive WHERE ownership = 'foreign'")
	if err != nil || len(foreign) == 0 {
		return err
	}
	r.say("the archive is foreign, and is adopted")
	return statement("ADOPT ARCHIVE")(ctx, conn)
}

// lastArchived returns the last entry of a stream that its members may lack, or 0.
func (r *run) lastArchived(ctx context.Context, conn *pgx.Conn, s *stream) (id int64, err error) {
	if r.cfg.cluster.archive {
		err = conn.QueryRow(ctx, "SELECT coalesce(last_archived_entry_id, 0) FROM walle.streams WHERE name = $1", s.Name).Scan(&id)
	}
	return id, err
}
