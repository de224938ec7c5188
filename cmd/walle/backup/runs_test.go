package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
)

// manyRuns creates tables, and writes the backup that hourly runs with one new row in each would have left.
func (n *node) manyRuns(to place.Place, tables, runs int) {
	t, ctx := n.t, n.t.Context()
	for i := range tables {
		n.exec(fmt.Sprintf("CREATE TABLE t%d (n int)", i), fmt.Sprintf("INSERT INTO t%d SELECT generate_series(1, %d)", i, runs))
	}
	once := n.newRun(place.Directory(t.TempDir()))
	must(t, once.backup(ctx))
	r, err := once.history.read(ctx, 0)
	must(t, err)
	ends := make([][]position, tables)
	for i, s := range r.Streams {
		var before position
		for e, err := range once.folders.of(s.key()).files[0].entries(ctx, once.place) {
			must(t, err)
			w, err := newEntriesWriter(once.zip, before)
			must(t, err)
			must(t, w.add(e))
			data, err := w.finish()
			must(t, err)
			must(t, to.Put(ctx, newFile(s.key(), before, w.last, len(data)).name, data))
			before, ends[i] = w.last, append(ends[i], w.last)
		}
	}
	h, err := openHistory(ctx, to)
	must(t, err)
	r.Began = r.Began.Add(-time.Duration(runs) * time.Hour)
	for run := range runs {
		r.Began = r.Began.Add(time.Hour)
		for i := range r.Streams {
			r.Streams[i].Last = ends[i][run]
		}
		must(t, h.add(ctx, r))
	}
}

// What reads a whole history must not wait for one file after the other, and an idle prune must not read it at all.
func TestManyRuns(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), place.Directory(t.TempDir())
	n.manyRuns(dir, 2, 60)
	synctest.Test(t, func(t *testing.T) {
		h, err := openHistory(t.Context(), watched{dir, func(string, string) error { time.Sleep(time.Second); return nil }})
		must(t, err)
		began := time.Now()
		if v, err := h.verify(t.Context(), nil, terminal.NewBar(io.Discard)); err != nil || v.Entries != 120 || v.Damage != nil {
			t.Fatalf("%+v, %v", v, err)
		}
		cmd := RestoreCommand()
		cmd.SetOut(io.Discard)
		must(t, h.list(t.Context(), output.New(cmd), nil))
		_, err = h.plan(t.Context(), selection{streams: []string{"t0"}, until: target{entry: 61}}, nil)
		wantSays(t, fmt.Sprint(err), "ends with entry 60")
		if trips := time.Since(began) / time.Second; trips > 25 {
			t.Errorf("300 files took %d round trips", trips)
		}
	})

	n.fill("brief", 3)
	n.backup(string(dir))
	n.exec("DROP STREAM brief", "TRIM STREAM t0 TO 30")
	var read atomic.Int32
	r := n.newRun(watched{dir, func(operation, name string) error {
		if operation == "get" && strings.HasPrefix(name, recordsPrefix) {
			read.Add(1)
		}
		return nil
	}})
	r.prune, r.keep = true, 50*time.Hour
	must(t, r.backup(t.Context()))
	if read.Load() > 3 || r.summary.records != 9 || r.summary.files != 0 {
		t.Errorf("the prune has read %d records: %+v", read.Load(), r.summary)
	}
}

// A restore must ask for the next stream's files while it still waits for those of the first.
func TestRestoreFetchesAcrossStreams(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), place.Directory(t.TempDir())
	n.manyRuns(dir, 2, 4)
	first := streamsPrefix + n.query("SELECT stream_id FROM walle.streams WHERE name = 't0'") + "-"
	n.exec("DROP TABLE t0, t1")
	second, asked := context.WithTimeout(t.Context(), time.Minute)
	defer asked()
	h, err := openHistory(t.Context(), watched{dir, func(_, name string) error {
		if _, f, ok := parseFile(place.File{Name: name}); ok && !strings.HasPrefix(name, first) {
			asked()
		} else if ok && f.last.ID == 4 {
			<-second.Done()
		}
		return nil
	}})
	must(t, err)
	p, err := h.plan(t.Context(), selection{}, nil)
	must(t, err)
	must(t, (&restore{cluster: n.conn, bar: terminal.NewBar(io.Discard)}).run(t.Context(), p))
	if second.Err() != context.Canceled {
		t.Error("the second stream has waited for the first")
	}
	n.want("SELECT n FROM t0 UNION ALL SELECT n FROM t1", "1, 2, 3, 4, 1, 2, 3, 4")
}

// A prune before any read of a verify must neither fail it nor hide real damage.
func TestVerifyBesidePrune(t *testing.T) {
	t.Parallel()
	n, before, after := startNode(t), t.TempDir(), t.TempDir()
	for range 2 {
		n.fill("dropped", 5)
		n.fill("trimmed", 5)
		n.fill("whole", 5)
		n.backup(before)
		n.exec("TRIM STREAM trimmed TO 3")
	}
	n.exec("DROP STREAM dropped", "TRIM STREAM trimmed TO 8")
	n.fill("whole", 5)
	must(t, os.CopyFS(after, os.DirFS(before)))
	n.backup("--prune", "--keep=0", after)
	for damaged := range 2 {
		for reads := range 12 {
			p := &switching{Place: place.Directory(before), after: place.Directory(after), left: reads}
			v, err := Verify(t.Context(), p, nil, terminal.NewBar(io.Discard))
			if err != nil || len(v.Damage) != damaged || (damaged > 0 && v.Damage[0].Stream != "whole") {
				t.Fatalf("pruned after %d reads: %+v, %v", reads, v, err)
			}
		}
		whole := streamsPrefix + n.query("SELECT stream_id FROM walle.streams WHERE name = 'whole'") + "-*/*"
		must(t, os.Truncate(filesOf(t, before, whole)[0], 20))
		must(t, os.Truncate(filesOf(t, after, whole)[0], 20))
	}
}

// switching is a place whose content changes after some reads.
type switching struct {
	place.Place
	after place.Place
	mu    sync.Mutex // guards left
	left  int
}

func (s *switching) current() place.Place {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left == 0 {
		return s.after
	}
	s.left--
	return s.Place
}

func (s *switching) Get(ctx context.Context, name string) ([]byte, error) {
	return s.current().Get(ctx, name)
}

func (s *switching) List(ctx context.Context, folder string) ([]place.File, error) {
	return s.current().List(ctx, folder)
}

// BenchmarkRuns times the commands on 20 small tables, with a store that is 20 ms away.
//
//	go test ./cmd/walle/backup -run - -bench Runs -benchtime 1x
func BenchmarkRuns(b *testing.B) {
	store := s3mem.New()
	must(b, store.CreateBucket("bucket"))
	var delay atomic.Int64
	handler := gofakes3.New(store).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Duration(delay.Load()))
		handler.ServeHTTP(w, r)
	}))
	defer server.Close()
	b.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	b.Setenv("AWS_ACCESS_KEY_ID", "key")
	b.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	b.Setenv("AWS_ENDPOINT_URL_S3", server.URL)
	for _, runs := range []int{1, 1000} {
		b.Run(fmt.Sprint(runs), func(b *testing.B) {
			n, name := startNode(b), fmt.Sprint("s3://bucket/", time.Now().UnixNano())
			p, err := place.Open(b.Context(), name, place.Options{})
			must(b, err)
			n.manyRuns(p, 20, runs)
			delay.Store(int64(20 * time.Millisecond))
			defer delay.Store(0)
			measure := func(unit string, do func()) {
				began := time.Now()
				do()
				b.ReportMetric(time.Since(began).Seconds(), unit)
			}
			for b.Loop() {
				target := startNode(b)
				measure("s/restore", func() { target.restore(name) })
				target.want("SELECT sum(n) FROM t19", fmt.Sprint(runs*(runs+1)/2))
				measure("s/verify", func() {
					_, err := Verify(b.Context(), p, nil, terminal.NewBar(io.Discard))
					must(b, err)
				})
				measure("s/run", func() { n.backup("--prune", "--keep", "52w", name) })
			}
		})
	}
}
