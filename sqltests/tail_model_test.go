package sqltests_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

var tailSeeds = flag.Int("tails", 0, "TestTailRule generates so many `rounds` of statements")

// TestTailRule generates statements with tails, and appends to all their streams while they run. It fails if one that is
// accepted differs from a plain model of the rule: a start or a history reads the snapshot, and all else reads what has been
// committed when the entry is read.
//
// The statements run in cursors, which read only during a FETCH. So the model knows exactly what each entry must see.
func TestTailRule(t *testing.T) {
	const statementsPerRound = 12
	dsn := cluster(t, 1).DSN(1)
	writer := connect(t, dsn)
	var readers [statementsPerRound]*pgx.Conn
	for i := range readers {
		readers[i] = connect(t, dsn)
	}
	accepted, rows := 0, 0
	for seed := range max(*tailSeeds, longtest.Or(6, 100)) {
		w := &tailWorld{t: t, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), writer: writer, streams: map[string][]modelEntry{}}
		w.create()
		var cursors []*tailCursor
		for _, conn := range readers {
			if c := w.declare(conn, seed); c != nil {
				cursors = append(cursors, c)
			}
		}
		for step := range tailSteps + 1 {
			for _, c := range cursors {
				rows += c.fetch(step == tailSteps)
			}
			if step < tailSteps {
				w.appendToAll()
			}
		}
		accepted += len(cursors)
	}
	t.Logf("%d statements were accepted, and returned %d rows", accepted, rows)
	if rows == 0 {
		t.Error("no statement has returned a row")
	}
}

// tailSteps is how often each stream grows while the statements run.
const tailSteps = 4

var tailStreams = []string{"a", "b", "c"}

type modelEntry struct{ id, k, v int }

// modelRow is a row of a generated statement.
type modelRow struct{ branch, id, value int }

// tailWorld has the streams of one round, and their model.
type tailWorld struct {
	*rand.Rand
	t       *testing.T
	writer  *pgx.Conn
	streams map[string][]modelEntry
}

func (w *tailWorld) exec(conn *pgx.Conn, sql string) {
	w.t.Helper()
	if _, err := conn.Exec(w.t.Context(), sql); err != nil {
		w.t.Fatalf("%s: %v", sql, err)
	}
}

func (w *tailWorld) create() {
	for _, name := range tailStreams {
		w.exec(w.writer, "DROP STREAM IF EXISTS "+name)
		w.exec(w.writer, "CREATE STREAM "+name+" (k int, v int) WITH (writers = 'any'"+pickOne(w, "", ", key = 'k'")+")")
	}
	w.appendToAll()
}

// appendToAll draws keys from a range that grows, so that new entries often match only new rows.
func (w *tailWorld) appendToAll() {
	for _, name := range tailStreams {
		var values []string
		for range 2 + w.IntN(2) {
			n := len(w.streams[name])
			e := modelEntry{id: n + 1, k: n/3 + w.IntN(3), v: w.IntN(3)}
			w.streams[name], values = append(w.streams[name], e), append(values, fmt.Sprintf("(%d, %d)", e.k, e.v))
		}
		w.exec(w.writer, "INSERT INTO "+name+" (k, v) VALUES "+strings.Join(values, ", "))
	}
}

func pickOne[T any](w *tailWorld, options ...T) T { return options[w.IntN(len(options))] }

// tailCursor is a statement that runs.
type tailCursor struct {
	*tailWorld
	conn     *pgx.Conn
	name     string // for failures
	branches []*modelBranch
	ended    bool
}

// declare generates a statement, and returns nil if that is refused.
func (w *tailWorld) declare(conn *pgx.Conn, seed int) *tailCursor {
	c := &tailCursor{tailWorld: w, conn: conn}
	var texts []string
	mustWork := true
	for i := range pickOne(w, 1, 1, 1, 2, 2, 3) {
		b := w.branch(i)
		c.branches, texts = append(c.branches, b), append(texts, b.sql)
		mustWork = mustWork && !b.mayBeRefused && !(i > 0 && slices.ContainsFunc(c.branches, func(b *modelBranch) bool { return b.waits }))
	}
	for _, b := range c.branches {
		hasEarlier := func(h *modelBranch) bool { return h.stream == b.stream && (h.isHistory || h.hasHistory) }
		if b.asksEarlier && slices.ContainsFunc(c.branches, hasEarlier) {
			b.next = len(w.streams[b.stream]) + 1
		}
	}
	// A history within a source may be filtered at the snapshot or anew. The two agree until the first append.
	if _, ok := c.expected(); !ok && slices.ContainsFunc(c.branches, func(b *modelBranch) bool { return b.hasHistory }) {
		return w.declare(conn, seed)
	}
	query := strings.Join(texts, " UNION ALL ")
	c.name = fmt.Sprintf("seed %d: %s", seed, query)
	w.exec(conn, "BEGIN ISOLATION LEVEL "+pickOne(w, "READ COMMITTED", "READ COMMITTED", "REPEATABLE READ"))
	w.exec(conn, "SET LOCAL statement_timeout = '10s'; SET LOCAL fetch_timeout = '2s'")
	if _, err := conn.Exec(w.t.Context(), "DECLARE c CURSOR FOR "+query); err != nil {
		c.fail(rig.Code(err) != "0A000" || mustWork, "it is refused: %v", err)
		return nil
	}
	return c
}

// fail ends the statement, and reports it if that is wrong.
func (c *tailCursor) fail(isWrong bool, format string, args ...any) {
	if isWrong {
		c.t.Errorf("%s\n\t%s", c.name, fmt.Sprintf(format, args...))
	}
	c.ended = true
	for c.conn.PgConn().TxStatus() != 'I' {
		if _, err := c.conn.Exec(c.t.Context(), "ROLLBACK"); err != nil && rig.Code(err) != "57014" { // the last FETCH has a short timeout
			c.t.Fatal(err)
		}
	}
}

// expected returns the rows for all unread entries. readsAll says that a FETCH of these rows leaves no entry unread, which
// would see a later state.
func (c *tailCursor) expected() (want []modelRow, readsAll bool) {
	readsAll = true
	for i, b := range c.branches {
		unread := b.unread()
		for j, e := range unread {
			values := b.values(e)
			for _, value := range values {
				want = append(want, modelRow{i, e.id, value})
			}
			readsAll = readsAll && (j < len(unread)-1 || values != nil || b.isHistory)
		}
		readsAll = readsAll && !(b.waits && unread == nil && b.next <= b.last)
	}
	return want, readsAll
}

// fetch compares the statement's next rows with the model's, and counts them. At the end, no further row may come.
func (c *tailCursor) fetch(atEnd bool) int {
	want, readsAll := c.expected()
	if c.ended || (!atEnd && (!readsAll || want == nil)) {
		return 0
	}
	got, err := c.rows(len(want))
	if rig.Code(err) == "22023" && slices.ContainsFunc(c.branches, func(b *modelBranch) bool { return b.asksEarlier }) {
		c.fail(false, "")
		return 0
	}
	if err == nil && atEnd {
		c.exec(c.conn, "SET LOCAL statement_timeout = '20ms'")
		extra, lastErr := c.rows(1)
		got = append(got, extra...)
		if rig.Code(lastErr) != "57014" && rig.Code(lastErr) != "22023" {
			err = lastErr
		}
	}
	order := func(a, b modelRow) int {
		return slices.Compare([]int{a.branch, a.id, a.value}, []int{b.branch, b.id, b.value})
	}
	slices.SortFunc(got, order)
	slices.SortFunc(want, order)
	if isWrong := err != nil || !slices.Equal(got, want); isWrong || atEnd {
		c.fail(isWrong, "got %v, want %v: %v\n\tin %v", got, want, err, c.streams)
	}
	for _, b := range c.branches {
		b.markRead()
	}
	return len(got)
}

func (c *tailCursor) rows(n int) ([]modelRow, error) {
	if n == 0 {
		return nil, nil
	}
	rows, _ := c.conn.Query(c.t.Context(), fmt.Sprintf("FETCH %d FROM c", n), pgx.QueryExecModeSimpleProtocol)
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (r modelRow, err error) {
		err = row.Scan(&r.branch, &r.id, &r.value)
		return r, err
	})
}
