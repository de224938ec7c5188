package verify

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

func withStore(t *testing.T, dir string, use func(*store.Store)) {
	t.Helper()
	s, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	use(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// soon is a context that ends after it was checked a number of times.
type soon struct {
	context.Context
	looks int
}

func (s *soon) Err() error {
	s.looks--
	if s.looks < 0 {
		return context.Canceled
	}
	return nil
}

// A run after an interrupted one must continue where that stopped, include its counts, and
// report its findings again. A run after a complete one must start from the beginning.
func TestVerifyResumes_Slow(t *testing.T) {
	longtest.Slow(t)
	dir := filepath.Join(t.TempDir(), "n1")
	const entries = 19999 // the end of a group
	withStore(t, dir, func(s *store.Store) {
		log := storetest.Log{Term: 1}
		state := &replication.State{First: 1, Promised: 1, History: replication.History{{Term: 1, Start: 1}}}
		for _, stream := range []replication.StreamID{20, 21} {
			log := log
			list := log.Sized(entries, 1000)
			if stream == 20 {
				list[99].Data[0]++
			}
			for part := range slices.Chunk(list, 1000) {
				w := replication.Write{Stream: stream, State: state, Entries: part, Commit: part[len(part)-1].ID}
				if _, err := s.Apply([]replication.Write{w}, false); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
	verify := func(ctx context.Context) (*report, string, error) {
		var out strings.Builder
		r := &report{out: &out, bar: terminal.NewBar(io.Discard)}
		err := verifyDir(ctx, options{dir: dir}, r)
		return r, out.String(), err
	}
	var before uint64
	stops := 0
	for {
		r, said, err := verify(&soon{t.Context(), 3})
		if !strings.Contains(said, "entry 100:") {
			t.Fatalf("after %d stops the damage is not told:\n%s", stops, said)
		}
		if r.Entries <= before || len(r.Findings) != 1 {
			t.Fatalf("after %d stops: %d entries, %d before; %d findings: %v", stops, r.Entries, before, len(r.Findings), r.Findings)
		}
		before = r.Entries
		if err == nil {
			if r.Entries != 2*entries || r.Streams != 2 {
				t.Fatalf("%d entries of %d streams in the end", r.Entries, r.Streams)
			}
			break
		}
		stops++
	}
	if stops < 3 {
		t.Fatalf("it was through after %d stops", stops)
	}
	if _, err := os.Stat(dir + ".verify"); !os.IsNotExist(err) {
		t.Fatalf("what is to be resumed is left over: %v", err)
	}
	if _, _, err := verify(&soon{t.Context(), 3}); err == nil {
		t.Fatal("the run was not interrupted")
	}
	withStore(t, dir, func(s *store.Store) { storetest.Spoil(t, s, 20, 1) })
	// What was checked before the node wrote again does not count.
	if r, _, err := verify(t.Context()); err != nil || r.Entries != 2*entries || len(r.Findings) != 2 {
		t.Fatalf("%d entries anew, with %v: %v", r.Entries, r.Findings, err)
	}
}

// Nodes are asked by name, so a name that has passed to another stream during the run must be reported.
func TestNamePassesToAnotherStream_Slow(t *testing.T) {
	longtest.Slow(t)
	conn, err := pgx.Connect(t.Context(), clienttest.Start(t).URL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	if _, err := conn.Exec(t.Context(), "CREATE STREAM s"); err != nil {
		t.Fatal(err)
	}
	v := clusterVerifier{report: &report{bar: terminal.NewBar(io.Discard)}}
	if err := v.checkNames(t.Context(), conn.Config(), []clusterStream{{name: "s"}}); err != nil || v.report.Unread == nil {
		t.Errorf("a name that means another stream by now is not reported: %v", err)
	}
}

// A run must not succeed after it has verified something other than what --stream names.
func TestChoose(t *testing.T) {
	streams := []clusterStream{{name: "a", id: 20}, {name: "20", id: 21}, {name: "a", id: 22}}
	for asked, want := range map[string][]uint64{"20": {21}, "21": {21}, "a": {20, 22}, "22 20 a 21": {20, 21, 22}, "23": nil} {
		chosen, err := choose(slices.Clone(streams), strings.Fields(asked), "cluster",
			func(s clusterStream) (string, uint64) { return s.name, s.id })
		var ids []uint64
		for _, s := range chosen {
			ids = append(ids, s.id)
		}
		if !slices.Equal(ids, want) || (err != nil) != (want == nil) {
			t.Errorf("--stream %s chooses %v, want %v: %v", asked, ids, want, err)
		}
	}
}

// The progress must stay out of the data directory, and a run must succeed even if its progress cannot be saved.
func TestProgressFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	withStore(t, dir, func(s *store.Store) {
		w := replication.Write{Stream: 20, State: &replication.State{First: 1}}
		if _, err := s.Apply([]replication.Write{w}, false); err != nil {
			t.Fatal(err)
		}
	})
	verify := func(ctx context.Context, o options) error {
		return verifyDir(ctx, o, &report{out: io.Discard, bar: terminal.NewBar(io.Discard)})
	}
	t.Chdir(dir)
	if verify(&soon{t.Context(), 0}, options{dir: "."}) == nil {
		t.Fatal("the run was not interrupted")
	}
	if _, err := os.Stat(dir + ".verify"); err != nil {
		t.Error(err)
	}
	belowFile := filepath.Join(dir+".verify", "progress")
	if err := verify(t.Context(), options{dir: dir, resume: belowFile, restart: true}); err != nil {
		t.Error(err)
	}
}

// A mistyped path must be left as it is.
func TestOtherDirectory(t *testing.T) {
	dir := t.TempDir()
	err := verifyDir(t.Context(), options{dir: dir}, &report{out: io.Discard, bar: terminal.NewBar(io.Discard)})
	if files, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "is no data directory") || len(files) > 0 {
		t.Errorf("got %v, and the files %v", err, files)
	}
}

// The exit code must not be 0 if the summary is lost.
func TestUnwritableSummary(t *testing.T) {
	_, closed := io.Pipe()
	closed.Close()
	for _, json := range []bool{false, true} {
		r := &report{out: closed, json: json, bar: terminal.NewBar(io.Discard)}
		if err := r.end(nil); err == nil || !strings.Contains(err.Error(), "write the summary") {
			t.Errorf("with json=%t: got %v", json, err)
		}
	}
}
