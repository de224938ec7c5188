package roundtrip

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/semaphore"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
)

// Config says what the cases can use. The cases skip each wayIn or wayOut that needs anything else.
type Config struct {
	Program  string // the path of the program walle
	Nodes    int
	Postgres bool   // start a PostgreSQL server, for the outbox, subscriptions and pg_dump
	Packages string // the directory that ".ci/run packages" has filled, or ""
}

// A Site has the servers on which cases run.
type Site struct {
	Config
	dir      string
	cluster  *sqltests.Cluster
	postgres *sqltests.Oracle
	// catalog is read-locked by each change of the catalog, and write-locked by programs that would fail during such a
	// change.
	catalog sync.RWMutex
}

// Open starts the servers in a temporary directory.
func Open(ctx context.Context, cfg Config) (*Site, error) {
	s := &Site{Config: cfg}
	if err := s.start(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Site) start(ctx context.Context) (err error) {
	if s.dir, err = os.MkdirTemp("", "walle-trip-"); err != nil {
		return err
	}
	if s.Postgres {
		s.postgres, err = sqltests.StartOracle(ctx, installed.Supported(), "wal_retrieve_retry_interval=20ms",
			"max_logical_replication_workers=40", "max_worker_processes=50", "max_replication_slots=40")
		if err != nil {
			return err
		}
	}
	if s.cluster, err = sqltests.StartCluster(ctx, s.Program, s.dir, s.Nodes); err != nil {
		return err
	}
	archive := filepath.Join(s.dir, "archive")
	if err := os.Mkdir(archive, 0o700); err != nil {
		return err
	}
	conn, err := pgconn.Connect(ctx, s.cluster.DSN(1))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.Exec(ctx, "ALTER CLUSTER SET (archive = "+literal(value(archive))+")").Close()
}

// Close stops the servers, and deletes their data.
func (s *Site) Close() (err error) {
	if s.postgres != nil {
		err = s.postgres.Close()
	}
	if s.cluster != nil {
		err = errors.Join(err, s.cluster.Close())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// slots is how many small cases run at once. It exceeds a small machine's processors, because they often wait for a
// sync or a timer.
const slots = 12

// slots returns how many slots the case takes. Large cases compute all the time, and a dozen of them can keep a node of
// the race build from answering within its timeouts.
func (c Case) slots() int64 {
	if slices.ContainsFunc(c.steps, func(s step) bool { return s.size.cost() > transactionCost }) {
		return slots / 3
	}
	return 1
}

// RunAll runs cases until ctx ends, and returns how many have passed. It reports one failure at a time.
func (s *Site) RunAll(ctx context.Context, cases []Case, report func(*Failure)) (passed int) {
	var mu sync.Mutex // guards passed and report
	var group sync.WaitGroup
	free := semaphore.NewWeighted(slots)
	for _, c := range cases {
		if free.Acquire(ctx, c.slots()) != nil {
			break
		}
		group.Go(func() {
			defer free.Release(c.slots())
			failure := s.Run(ctx, c)
			mu.Lock()
			defer mu.Unlock()
			if failure == nil {
				passed++
			} else if ctx.Err() == nil {
				report(failure)
			}
		})
	}
	group.Wait()
	return passed
}
