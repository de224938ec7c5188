package roundtrip

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// A trip is one run of a case, on one goroutine. Like a test after t.Fatal, it does not go on after a failure.
type trip struct {
	*relation
	dice
	// protocols chooses between the simple and the extended protocol. It is separate from the dice for the rows,
	// because polling uses it an unpredictable number of times.
	protocols dice

	ctx            context.Context
	site           *Site
	writer, reader *session // on any two nodes
	claimed        bool     // writer has claimed the stream
	returning      string   // the clause for the INSERTs of the current step, or ""
	doing          string   // the name of the current wayIn or wayOut
	log            []string

	// These are cleaned up at the end.
	conns   []*pgconn.PgConn
	created []string // the names of the relations that the trip has created
	dirs    []string
}

// A Failure says where a case has gone wrong.
type Failure struct {
	Case   Case
	Way    string
	Reason string
	Log    []string // the statements and commands up to there
}

func (f *Failure) Error() string { return fmt.Sprintf("%v: %s: %s", f.Case, f.Way, f.Reason) }

// Run runs a case, and returns nil if it passes. Cases with different numbers may run at the same time.
func (s *Site) Run(ctx context.Context, c Case) (failure *Failure) {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	t := &trip{ctx: ctx, site: s, doing: "CREATE", dice: dice{rand.New(rand.NewPCG(c.seed, 1))}, protocols: dice{rand.New(rand.NewPCG(c.seed, 2))}}
	defer t.close()
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failed:
			failure = &Failure{Case: c, Way: t.doing, Reason: string(r), Log: t.log}
		default:
			panic(r)
		}
	}()
	t.travel(c)
	return nil
}

// failed is the value of the panic that ends a trip.
type failed string

func (t *trip) failf(format string, args ...any) { panic(failed(fmt.Sprintf(format, args...))) }

func (t *trip) check(err error) {
	if err != nil {
		t.failf("%v", err)
	}
}

func (t *trip) note(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if len(t.log) == 0 || line != t.log[len(t.log)-1] {
		t.log = append(t.log, line)
	}
}

func (t *trip) close() {
	for _, conn := range t.conns {
		conn.Close(t.ctx)
	}
	for _, dir := range t.dirs {
		os.RemoveAll(dir)
	}
}

func (t *trip) travel(c Case) {
	anyNode := func() int { return 1 + t.IntN(t.site.Nodes) }
	t.relation = newRelation(t.dice, fmt.Sprint("trip_", c.Number), c.kind, c.shape())
	t.writer, t.reader = t.connect(t.site.cluster.DSN(anyNode())), t.connect(t.site.cluster.DSN(anyNode()))
	members := mapped(t.Perm(t.site.Nodes)[:anyNode()], func(i int) string { return fmt.Sprint("n", i+1) })
	t.define("%s", t.create(members))
	for _, s := range c.steps {
		for n := s.changes; n > 0 && !t.bytes; n-- {
			t.doing = "ALTER"
			t.define("%s", t.alter(t.dice))
		}
		t.doing, t.writer.format = s.String(), int16(t.IntN(2))
		t.take(s, c.allTypes)
	}
	t.setClaimed(false)
	for _, way := range c.waysOut {
		t.doing, t.reader.format = way.name, int16(t.IntN(2))
		way.check(t)
	}
	t.doing = "DROP"
	for _, name := range append(t.created, t.name) {
		t.define("DROP STREAM %s CASCADE", name)
	}
}

// take appends the rows of a step, and reads them back at once, so that a failure names the wayIn that caused it.
func (t *trip) take(s step, allColumns bool) {
	t.setClaimed(t.isClaimed() && s.way.run == nil)
	t.returning = ""
	if slices.Contains(insertWays, s.way) && t.oneIn(2) {
		t.returning = " RETURNING " + listOf(t.columns)
		hasIDs, mayShowDate := t.isClaimed() || s.frame != inBlock, !s.way.reads || s.frame != inBatch
		if (hasIDs || t.table) && t.oneIn(2) && mayShowDate {
			t.returning = " RETURNING *"
		}
	}
	first := t.rows
	returned, seen := t.appendRows(s, allColumns)
	if t.hasCounter() {
		t.learnNumbers()
	}
	t.expect(t.writer.query("SELECT * FROM %s OFFSET %d", t.name, first), t.columns, t.rowsFrom(first))
	if t.returning != "" {
		t.doing = "RETURNING of " + s.String()
		t.expect(returned, t.columns, t.rowsFrom(first))
	}
	if s.frame == inBlock {
		t.doing = "a scan before the COMMIT of " + s.String()
		t.expect(seen, t.columns, t.rowsFrom(first))
	}
}

// appendRows appends the rows of a step, and returns the results of frame.send.
func (t *trip) appendRows(s step, allColumns bool) (returned, seen result) {
	var list []statement
	first := t.rows
	for _, columns := range t.chooseColumns(t.dice, s.way, allColumns) {
		b := t.drawBatch(t.dice, s.way, columns, s.size)
		if s.way.run != nil {
			s.way.run(t, b)
			continue
		}
		list = append(list, s.way.statements(t, b)...)
		if s.frame != alone { // another statement arrives while the rows of the first are still in memory
			list = append(list, s.way.statements(t, t.drawBatch(t.dice, s.way, columns, size{rows: 1}))...)
		}
	}
	return s.frame.send(t, list, first)
}

func (t *trip) setClaimed(claimed bool) {
	switch {
	case claimed && !t.claimed:
		t.writer.exec("CLAIM STREAM %s WAIT", t.name)
	case !claimed && t.claimed:
		t.writer.exec("RELEASE STREAM %s", t.name)
	}
	t.claimed = claimed
}

// define changes the catalog, on either node.
func (t *trip) define(format string, args ...any) {
	t.site.catalog.RLock()
	defer t.site.catalog.RUnlock()
	pick(t.dice, t.writer, t.reader).exec(format, args...)
}

func (t *trip) await(done func() bool) {
	for pause := 5 * time.Millisecond; !done(); pause = min(2*pause, 200*time.Millisecond) {
		t.check(t.ctx.Err())
		time.Sleep(pause)
	}
}

func (t *trip) newDir() string {
	dir, err := os.MkdirTemp(t.site.dir, t.name)
	t.check(err)
	t.dirs = append(t.dirs, dir)
	return dir
}

func (t *trip) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.ctx, program, args...)
	cmd.Env = append(filtered(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "PG") }), "PGTZ=UTC")
	t.note("%v", cmd)
	return cmd
}

func (t *trip) walle(verb string, args ...string) *exec.Cmd {
	return t.command(t.site.Program, append([]string{verb, "--dsn", t.reader.dsn}, args...)...)
}

// run returns the standard output of a command.
func (t *trip) run(cmd *exec.Cmd, input []byte) []byte {
	var messages bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &messages
	out, err := cmd.Output()
	if err != nil {
		t.failf("%v: %s", err, &messages)
	}
	return out
}
