package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
)

// beside runs the load named open, together with background work that the function other prepares. The background work
// ends with its context, and records only a note.
type beside struct {
	other func(ctx context.Context, s *site, p params) (work, error)
}

func (b beside) prepare(ctx context.Context, s *site, p params) (work, error) {
	open, err := appends{open: true}.prepare(ctx, s, p)
	if err != nil {
		return nil, err
	}
	other, err := b.other(ctx, s, p)
	if err != nil {
		return nil, err
	}
	return alongside(open, other), nil
}

// alongside combines two kinds of work. The second argument runs in the background for as long as the first one runs.
func alongside(main, other work) work {
	return func(ctx context.Context, r *recorder) error {
		both, stop := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() { ended <- other(both, r) }()
		err := main(ctx, r)
		stop()
		return errors.Join(err, <-ended)
	}
}

// companions are the values of --beside.
var companions = map[string]func(context.Context, *site, params) (work, error){
	"scan": scanAll, "backup": backUp, "repair": backfill, "archive": archiveBacklog,
}

// backUp runs walle backup again and again. The first run copies a --backlog, and each later run copies what has been
// appended since the previous one.
func backUp(ctx context.Context, s *site, p params) (work, error) {
	if _, err := s.backlog(ctx, p, func() {}); err != nil {
		return nil, err
	}
	return func(ctx context.Context, r *recorder) error {
		runs, byteRate, err := s.repeatBackups(ctx)
		r.note("%d backups were completed meanwhile: %.0f MB/s", runs, byteRate/1e6)
		return err
	}, nil
}

// repeatBackups backs up to a temporary directory until ctx ends. It returns how many bytes a second were written.
func (s *site) repeatBackups(ctx context.Context) (runs int, byteRate float64, err error) {
	dir, node := filepath.Join(s.demo.Dir, "backup"), s.demo.flagsOf(s.away())
	command := []string{s.demo.Program, "backup", "--dsn", node.DSN, "--certs", node.Certs, dir}
	if nice, err := exec.LookPath("nice"); err == nil { // as the manual advises
		command = append([]string{nice, "-n", "10"}, command...)
	}
	for began := time.Now(); ; runs++ {
		out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
		if ctx.Err() != nil {
			byteRate = float64(bytesBelow(dir)) / time.Since(began).Seconds()
			return runs, byteRate, os.RemoveAll(dir)
		}
		if err != nil {
			return runs, 0, fmt.Errorf("walle backup: %w: %s", err, out)
		}
	}
}

// bytesBelow returns the size of the files below dir, as far as they can be listed.
func bytesBelow(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// archiveBacklog makes the nodes move a --backlog to an archive. The archive is a directory, since an object store on
// this machine would use more resources than the nodes do.
func archiveBacklog(ctx context.Context, s *site, p params) (work, error) {
	f, err := s.backlog(ctx, p, func() {})
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(s.demo.Dir, "archive")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	_, err = f.conn.Exec(ctx, "ALTER CLUSTER SET (archive = $1)", pgx.QueryExecModeSimpleProtocol, dir)
	return func(ctx context.Context, r *recorder) error {
		began, before := time.Now(), bytesBelow(dir)
		if _, err := f.conn.Exec(ctx, fmt.Sprintf("ALTER STREAM %s SET (local_bytes = '%dB')", f.stream, localBytes)); err != nil {
			return err
		}
		<-ctx.Done()
		r.note("%.0f MB/s were archived meanwhile", float64(bytesBelow(dir)-before)/1e6/time.Since(began).Seconds())
		return nil
	}, err
}

// backlog creates a stream, calls the function before, and then fills the stream with --backlog bytes.
func (s *site) backlog(ctx context.Context, p params, before func()) (f filling, err error) {
	if f.conn, err = s.connect(ctx, 0); err != nil {
		return f, err
	}
	if f.stream, err = s.claimed(ctx, f.conn); err != nil {
		return f, err
	}
	before()
	p.entries = int(max(1, 2*p.backlog/(p.size.least+p.size.most)))
	f.entries = int64(p.entries)
	return f, s.copyEntries(ctx, f.conn, f.stream, p)
}

// scanAll reads a stream again and again.
func scanAll(ctx context.Context, s *site, p params) (work, error) {
	scan, err := scan{}.prepare(ctx, s, p)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, r *recorder) error {
		read := newRecorder(0)
		err := scan(ctx, read)
		read.end(read.now())
		m := read.result()
		r.note("%s rows/s were read meanwhile: %.0f MB/s", count(m.rate()), float64(m.Bytes)/1e6/m.Seconds)
		return err
	}, nil
}

// queryNowAndThen runs a query that computes for some tens of milliseconds, on the writer's node.
func queryNowAndThen(ctx context.Context, s *site, p params) (work, error) {
	conn, err := s.connect(ctx, 0)
	return func(ctx context.Context, r *recorder) error {
		for queries := 0; ; queries++ {
			backoff.Sleep(ctx, cmp.Or(p.pause, 300*time.Millisecond))
			if ctx.Err() != nil {
				r.note("%d queries ran meanwhile", queries)
				return nil
			}
			_, err := conn.Exec(context.WithoutCancel(ctx), "SELECT max(md5(g::text)) FROM generate_series(1, 50000) g")
			if err != nil {
				return err
			}
		}
	}, err
}

// away returns the node to stop or kill, which no session uses.
func (s *site) away() *launch.Node { return s.demo.Nodes[len(s.demo.Nodes)-1] }

// stopNode freezes a node's process during the measurement, so that the node behaves as if its disk hung.
func stopNode(_ context.Context, s *site, _ params) (work, error) {
	n := s.away()
	return func(ctx context.Context, _ *recorder) error {
		if err := n.Freeze(); err != nil {
			return fmt.Errorf("stop node %s: %w", n.Name, err)
		}
		<-ctx.Done()
		return n.Signal(syscall.SIGCONT)
	}, nil
}

// backfill kills a node before a stream grows, and starts the node again during the measurement.
func backfill(ctx context.Context, s *site, p params) (work, error) {
	n := s.away()
	f, err := s.backlog(ctx, p, n.Kill)
	if err != nil {
		return nil, err
	}
	f.node = n.Name
	return func(ctx context.Context, r *recorder) error {
		if err := n.Start(); err != nil {
			return err
		}
		took, err := f.watch(ctx)
		r.note("node %s had %.0f %% of what it had missed after %.1f s: %.0f MB/s", n.Name, 100*f.part(),
			took.Seconds(), f.part()*float64(p.backlog)/1e6/max(took.Seconds(), 1e-9))
		return err
	}, nil
}

// filling is the progress of a replica that fetches missed entries.
type filling struct {
	conn         *pgx.Conn
	stream, node string
	entries      int64
	lacks        int64
}

func (f *filling) part() float64 { return 1 - float64(f.lacks)/float64(f.entries) }

// fillingPause is the interval at which the progress is checked.
const fillingPause = 100 * time.Millisecond

// watch waits until the replica has all entries, or ctx ends. It returns the time since
// the replica could first be reached.
func (f *filling) watch(ctx context.Context) (took time.Duration, err error) {
	tick := time.NewTicker(fillingPause)
	defer tick.Stop()
	f.lacks = f.entries
	var from time.Time
	for f.lacks > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return since(from), nil
		}
		var flush, missing *int64
		err := f.conn.QueryRow(context.WithoutCancel(ctx), "SELECT flush, missing FROM walle.replicas WHERE stream = $1 AND node = $2",
			f.stream, f.node).Scan(&flush, &missing)
		if err != nil {
			return 0, err
		}
		if flush == nil || missing == nil {
			continue // the replica cannot be reached yet
		}
		if from.IsZero() {
			from = time.Now()
		}
		f.lacks = min(f.entries, *missing+max(0, f.entries-*flush))
	}
	return since(from), nil
}

// since returns the time that has passed since the given time, or 0 if that time is zero.
func since(from time.Time) time.Duration {
	if from.IsZero() {
		return 0
	}
	return time.Since(from)
}
