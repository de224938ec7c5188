package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/replication"
)

type entry struct {
	term replication.Term
	data string
	line int // of the load that has appended it; 0 for another writer's
}

// world is a stream in memory with the stored mark of a load. It is the load's session, too.
type world struct {
	entries []entry
	trimmed int64
	term    replication.Term
	canRead bool
	stored  []byte
	staged  []entry
	loader  *loader
	// fault is asked at each step of a load, by name. If it returns an error, the step fails.
	fault  func(step string) error
	killed bool
}

var (
	created   = time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC)
	errKilled = errors.New("killed")
	errLost   = appender.LostError("connection lost")
	errFenced = &pgconn.PgError{Severity: "ERROR", Code: "WA001"}
)

func (w *world) step(name string) (err error) {
	if w.killed {
		return errKilled
	}
	if w.fault != nil {
		err = w.fault(name)
	}
	w.killed = err == errKilled
	return err
}

// failAt lets the nth step with a name fail.
func (w *world) failAt(name string, n int, err error) {
	w.fault = func(step string) error {
		if step == name {
			n--
			if n == 0 {
				return err
			}
		}
		return nil
	}
}

func (w *world) tail() int64 { return int64(len(w.entries)) }

func (w *world) appendOther(data ...string) {
	w.term++
	for _, d := range data {
		w.entries = append(w.entries, entry{term: w.term, data: d})
	}
}

// recoverTo loses the entries after tail.
func (w *world) recoverTo(tail int64) {
	w.entries, w.trimmed, w.term = w.entries[:tail], min(w.trimmed, tail), (w.term>>32+1)<<32
}

func (w *world) stage(_ context.Context, first int64, lines [][]byte) (replication.Term, error) {
	if err := w.step("stage"); err != nil {
		return 0, err
	}
	if first != w.tail()+1 {
		panic(fmt.Sprintf("entry %d cannot follow entry %d", first, w.tail()))
	}
	w.staged = nil
	for i, line := range lines {
		w.staged = append(w.staged, entry{w.term, string(line), int(w.loader.mark.Lines) + i + 1})
	}
	return w.term, nil
}

func (w *world) commit(context.Context) error {
	if err := w.step("commit"); err != nil {
		return err
	}
	w.entries = append(w.entries, w.staged...)
	return w.step("answer")
}

func (w *world) Count(_ context.Context, r appender.Span) (found, trimmed int64, err error) {
	if !w.canRead {
		panic("the role may not read")
	}
	for id := r.First; id <= r.Last; id++ {
		if id <= w.trimmed {
			trimmed++
		} else if w.entries[id-1].term == r.Term {
			found++
		}
	}
	return found, trimmed, w.step("read")
}

func (w *world) compare(_ context.Context, first int64, lines [][]byte) (comparison, error) {
	result := allTrimmed
	for i, line := range lines {
		if id := first + int64(i); id > w.trimmed && result != different {
			result = equal
			if w.entries[id-1].data != string(line) {
				result = different
			}
		}
	}
	return result, w.step("read")
}

func (w *world) wait() {}

// load runs a load in batches of two lines.
func (w *world) load(fromLine int64, lines ...string) error {
	w.killed = false
	w.loader = &loader{
		appender: &appender.Appender{Warn: func(error) {}},
		connect: func(context.Context) (session, claim, error) {
			w.term++
			return w, claim{Stream: appender.Stream{Name: "s", ID: 7, Created: created, Term: w.term, Tail: w.tail(), CanRead: w.canRead}}, nil
		},
		begin: func(_ context.Context, c claim) (*mark, error) {
			if w.stored == nil || fromLine > 0 {
				return start{}.newMark(c, max(fromLine-1, 0)), nil
			}
			m := new(mark)
			return m, json.Unmarshal(w.stored, m)
		},
		store: func(m *mark) (err error) {
			if w.killed || w.fault != nil && w.step("store") == errKilled {
				return errKilled
			}
			w.stored, err = json.Marshal(m)
			return err
		},
		feed: startFeed(2, func(yield func([]byte) bool) error {
			for _, line := range lines {
				yield([]byte(line))
			}
			return nil
		}),
		say:      func(string) {},
		progress: func(int64) {},
	}
	_, _ = w.loader.feed.peek(context.Background(), len(lines)+1) // so that the batches do not depend on timing
	return w.loader.run(context.Background())
}

func (w *world) want(t *testing.T, err error, says, data string) {
	t.Helper()
	if (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
		t.Errorf("error %v, want %q", err, says)
	}
	var got string
	for _, e := range w.entries {
		got += e.data
	}
	if got != data {
		t.Errorf("the stream has %s, want %s", got, data)
	}
}

var sixLines = []string{"a", "b", "c", "d", "e", "f"}

// TestResume interrupts the second batch of a load, changes the stream, and runs the load again.
func TestResume(t *testing.T) {
	type change func(*world)
	other := func(data ...string) change { return func(w *world) { w.appendOther(data...) } }
	trim := func(n int64) change { return func(w *world) { w.trimmed = n } }
	recoverTo := func(n int64) change { return func(w *world) { w.recoverTo(n) } }
	insertOnly := func(w *world) { w.canRead = false }
	rollBack := func(w *world) { w.entries, w.term = nil, 0 }
	for _, c := range []struct {
		name       string
		step       string
		err        error
		changes    []change
		says, data string
	}{
		{"the batch has arrived", "answer", errKilled, []change{other("X")}, "", "abcdXef"},
		{"the batch has not arrived", "commit", errKilled, []change{other("X", "Y")}, "", "abXYcdef"},
		{"another writer has the same lines", "commit", errKilled, []change{other("c", "d")}, "", "abcdcdef"},
		{"a refused batch, then a trim", "commit", errFenced, []change{other("X", "Y"), trim(4)}, "", "abXYcdef"},
		{"a trim without another writer", "answer", errKilled, []change{trim(4)}, "", "abcdef"},
		{"a trim of half the batch", "answer", errKilled, []change{other(), trim(3)}, "", "abcdef"},
		{"a trim of all that may be the batch", "commit", errKilled, []change{other("X", "Y"), trim(4)},
			"cannot tell whether lines 3 to 4", "abXY"},
		{"a recovery keeps all", "answer", errKilled, []change{recoverTo(4)}, "", "abcdef"},
		{"a recovery drops the pending batch", "answer", errKilled, []change{recoverTo(2), other("c", "d")},
			"", "abcdcdef"},
		{"a recovery drops lines", "answer", errKilled, []change{recoverTo(0), other("a", "b", "c", "d")},
			"dropped lines 1 to 2", "abcd"},
		{"a recovery, then a trim", "stage", errFenced, []change{recoverTo(0), other("X", "Y"), trim(2)},
			"cannot tell whether lines 1 to 2", "XY"},
		{"an older copy of the data", "stage", errFenced, []change{rollBack, other("X", "Y")},
			"has lost entries", "XY"},
		{"INSERT alone, arrived", "answer", errKilled, []change{insertOnly, other("X")}, "", "abcdXef"},
		{"INSERT alone, not arrived", "commit", errKilled, []change{insertOnly, other("c", "Y")}, "", "abcYcdef"},
		{"INSERT alone, a recovery", "stage", errFenced, []change{insertOnly, recoverTo(2)}, "the right SELECT", "ab"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &world{canRead: true}
			w.failAt(c.step, 2, c.err)
			if err := w.load(0, sixLines...); err != c.err {
				t.Fatal(err)
			}
			for _, change := range c.changes {
				change(w)
			}
			w.want(t, w.load(0, sixLines...), c.says, c.data)
		})
	}
}

// A load must not continue with other lines than those with which it began.
func TestInputChanged(t *testing.T) {
	for _, input := range []string{"aBcdef", "abcDef", "abc", "a"} {
		w := &world{canRead: true}
		w.failAt("answer", 2, errKilled)
		_ = w.load(0, sixLines...)
		w.want(t, w.load(0, strings.Split(input, "")...), "the input has changed", "abcd")
	}
}

// A load that has ended must append only new lines, and must not pass over lines that the user may have removed.
func TestAfterEnd(t *testing.T) {
	w := &world{canRead: true}
	again := func(lines ...string) error {
		w.stored, _ = json.Marshal(w.loader.mark)
		return w.load(0, lines...)
	}
	w.want(t, w.load(0, "a", "b", "c"), "", "abc")
	w.want(t, again("a", "b", "c"), "", "abc")
	w.want(t, again("a", "B", "c", "d"), "--restart appends all of this input; --from-line 4", "abc")
	w.trimmed = 2
	w.want(t, again("a", "b", "c", "d"), "", "abcd")
	w.trimmed = 4
	w.want(t, again("a", "b", "c", "d"), "--restart --from-line 1 appends them again; --from-line 5", "abcd")
}

func TestFromLine(t *testing.T) {
	w := &world{}
	w.want(t, w.load(8, sixLines...), "the input has only 6 lines", "")
	w.failAt("answer", 1, errKilled)
	w.want(t, w.load(4, sixLines...), "killed", "de")
	w.want(t, w.load(0, sixLines...), "", "def")
	if got := w.loader.mark.summary(); got != "3 lines are in stream s, from line 4 of the input on" {
		t.Error(got)
	}
}

// A load must give up if its sessions are lost again and again.
func TestNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fault: func(string) error { return errLost }}
		w.want(t, w.load(0, sixLines...), "connection lost", "")
	})
}

// A load that loses a session with each batch must go on for hours, because it makes progress.
func TestSlowProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fault: func(step string) error {
			if step != "answer" {
				return nil
			}
			<-time.After(time.Hour)
			return errLost
		}}
		w.want(t, w.load(0, sixLines...), "", "abcdef")
	})
}

// The mark is as release 0.2 has written it after the lines a and b.
func TestLegacyMark(t *testing.T) {
	const legacy = `{"inputs":["/f"],"stream":"s","created_at":"2026-01-02T03:04:05.000006Z","lines":2,` +
		`"digest":12194323303030928806,"entry_id":2}`
	for _, c := range []struct {
		before     string
		trimmed    int64
		recovered  bool
		says, data string
	}{
		{"ab", 0, false, "", "abcdef"},
		{"abcde", 0, false, "", "abcdef"},
		{"abcXd", 0, false, "", "abcXddef"},
		{"abcde", 4, false, "", "abcdef"},
		{"abcdefX", 0, true, "", "abcdefX"},
		{"abXYZ", 4, false, "cannot tell whether lines 3 to 4", "abXYZ"},
		{"a", 0, true, "cannot tell whether lines 1 to 2", "a"},
		{"aXc", 0, true, "cannot tell whether lines 1 to 2", "aXc"},
	} {
		w := &world{stored: []byte(legacy), trimmed: c.trimmed}
		w.appendOther(strings.Split(c.before, "")...)
		if c.recovered {
			w.recoverTo(w.tail())
		}
		w.want(t, w.load(0, sixLines...), c.says, c.data)
	}
}

// TestRandomFaults fails if a load reports success without each line being in the stream once and in order, or
// wrongly says that lines were dropped. All lines are equal, and so are the entries of other writers.
func TestRandomFaults(t *testing.T) { synctest.Test(t, testRandomFaults) }

func testRandomFaults(t *testing.T) {
	dropped := regexp.MustCompile(`dropped lines (\d+) to`)
	input := slices.Repeat([]string{"x"}, 15)
	completed := 0
	for seed := range uint64(500) {
		w := randomWorld(rand.New(rand.NewPCG(seed, 0)))
		for {
			err := w.load(0, input...)
			var lines []int
			for _, e := range w.entries {
				if e.line > 0 {
					if lines = append(lines, e.line); e.line != len(lines) {
						t.Fatalf("seed %d: lines %v", seed, lines)
					}
				}
			}
			if err == nil {
				completed++
				if len(lines) != len(input) {
					t.Fatalf("seed %d: success with %d lines", seed, len(lines))
				}
				break
			}
			// A kill while the mark is saved at the end may come with one more recovery.
			match := dropped.FindStringSubmatch(err.Error())
			if match != nil && !w.killed && match[1] != strconv.Itoa(len(lines)+1) {
				t.Fatalf("seed %d: %d lines are left, but: %v", seed, len(lines), err)
			}
			if errors.As(err, new(conflictError)) {
				break
			}
		}
	}
	if completed < 250 {
		t.Errorf("only %d loads were completed", completed)
	}
}

// randomWorld returns a world in which steps fail at random, and the stream changes when they do.
func randomWorld(r *rand.Rand) *world {
	w := &world{canRead: true}
	w.fault = func(step string) error {
		if step == "stage" && r.IntN(5) == 0 {
			w.term++ // the writer rises
		}
		failures := []error{errKilled, errLost, errFenced}
		switch step {
		case "store":
			failures = failures[:1]
		case "answer":
			failures = failures[:2]
		}
		if r.IntN(8) > 0 {
			return nil
		}
		if r.IntN(10) == 0 {
			tail := max(w.tail()-r.Int64N(5), 0)
			for tail > 0 && w.entries[tail-1].line%2 == 1 && tail < w.tail() { // a batch is lost as a whole
				tail--
			}
			w.recoverTo(tail)
		}
		if r.IntN(2) == 0 {
			w.appendOther(slices.Repeat([]string{"x"}, r.IntN(4))...)
		}
		if r.IntN(3) == 0 {
			w.trimmed += r.Int64N(w.tail() - w.trimmed + 1)
		}
		return failures[r.IntN(len(failures))]
	}
	return w
}
