package server

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/monitor/cutoff"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/query/tempfile"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/server/budget"
)

// sqlServer serves clients.
type sqlServer struct {
	listener net.Listener
	front    *pgfront.Server // nil until serveSQL
	running  sync.WaitGroup
}

// listenSQL binds the address for clients. serveSQL starts to answer them.
func (s *server) listenSQL() error {
	l, err := net.Listen("tcp", s.cfg.SQL)
	if err != nil {
		return fmt.Errorf("listen for clients at --sql %s: %w", s.cfg.SQL, err)
	}
	s.sql = &sqlServer{listener: l}
	return nil
}

func (s *server) sqlAddr() string { return s.sql.listener.Addr().String() }

func (s *server) serveSQL(context.Context) error {
	data, err := filepath.Abs(s.cfg.Data)
	if err != nil {
		return err
	}
	temp, err := s.temp()
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(s.sqlAddr())
	detector := &cutoff.Detector{Self: s.self.ID, Catalog: s.catalog.Snapshot, Links: s.net.Peers}
	front, err := pgfront.New(pgfront.Config{
		Catalog: s.catalog, Remote: s.jobs.Remote, Engine: s.engine, Keys: s.keys, Sequencer: s.sequencer, Peers: s.net,
		Archive: s.archive, Node: s.self.Name, Version: s.cfg.Version, Logger: s.log,
		Quotas: s.jobs.Quotas, Purger: s.purger, SlowStatement: s.cfg.SlowStatement,
		Certificates: s.certificates(), Audit: s.cfg.Audit, AcceptInsecure: s.cfg.AcceptInsecure,
		AdmitLocalWalle: s.cfg.AdmitLocalWalle, SetsPassword: s.cfg.Password != "",
		MaxConnections: s.files.connections, Reserved: reservedConnections, ForTests: s.cfg.ForTests,
		DataDirectory: data, Address: s.sqlAddr(), QueryMemory: s.memory.Queries, Alive: s.reaches, Temp: temp,
		Metrics: s.meters, FoundsAlone: s.wouldFoundAlone(), CacheBytes: s.memory.Statements, MessageMemory: s.memory.Messages,
		NoteSockets: budget.NoteSockets, Processors: budget.Processors(), HeapPadding: budget.Padding(),
		Loopback: isLoopback(host), IsCutOff: detector.IsCutOff,
	})
	if err != nil {
		return err
	}
	s.sql.front = front
	front.Activity().Register(&s.calls)
	front.Cluster().Health.Register(&s.calls)
	front.Cluster().Usage.Register(&s.calls)
	front.Cluster().Indexes.Register(&s.calls)
	front.Cluster().History.Register(&s.calls)
	s.sql.running.Go(func() {
		if err := front.Serve(s.sql.listener); err != nil {
			s.die(err)
		}
	})
	return nil
}

// temp returns the space for the temporary files of queries that exceed their memory. These files never use the disk's
// reserve (--min-free). The directory may be a symbolic link to another disk.
func (s *server) temp() (*tempfile.Space, error) {
	dir := filepath.Join(s.cfg.Data, "tmp")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return tempfile.NewSpace(dir, func() (int64, error) {
		usage, err := vfs.Default.GetDiskUsage(dir)
		return int64(usage.AvailBytes) - int64(s.store.Space().Reserve), err
	}), nil
}

// reaches reports whether id is this node, or one that is connected to it.
func (s *server) reaches(id replication.NodeID) bool {
	return id == s.self.ID || s.net.Connected(id)
}

// close waits up to drain for running statements and transactions to end, and then closes all sessions.
func (q *sqlServer) close(drain time.Duration) error {
	if q.front == nil {
		return q.listener.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), drain)
	defer cancel()
	err := q.front.Shutdown(ctx)
	q.running.Wait()
	return err
}
