package roundtrip

import (
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
)

var only = flag.Int("only", -1, "run the `case` of this number alone, and print its statements if it fails")

// TestWaysIn fails if any combination of a relation, a type and a form of INSERT or COPY stores another value.
func TestWaysIn(t *testing.T) {
	site := open(t, Config{Nodes: 1})
	var cases []Case
	for i, k := range testedKinds() {
		for n := range longtest.Or(1, int(frames)) { // each way meets each frame, on one kind or another
			c := Case{kind: k, allTypes: true, waysOut: sqlWaysOut[:1]}
			for j, way := range filtered(site.waysIn(k, 3), func(w *wayIn) bool { return w.run == nil }) {
				c.steps = append(c.steps, step{way: way, frame: frame(i+j+n) % frames, size: size{rows: 3}})
			}
			c.steps = append(c.steps, step{way: copyWays[0], size: size{rows: 1}, changes: 10})
			cases = append(cases, c)
		}
	}
	run(t, site, cases)
}

// TestPrograms_Slow is TestWaysIn for the commands and packages, on three nodes. Without LONG_TESTS, each gets a stream
// and a table.
func TestPrograms_Slow(t *testing.T) {
	longtest.Slow(t)
	site := openAll(t)
	var cases []Case
	for _, way := range programWaysIn {
		for i, k := range filtered(kinds, func(k kind) bool { return slices.Contains(site.waysIn(k, 3), way) }) {
			if i == 1 || k.counter == keyCounter || longtest.Wanted() {
				cases = append(cases, Case{kind: k, allTypes: true, steps: []step{{way: way, size: size{rows: 3}}}})
			}
		}
	}
	run(t, site, cases)
}

// TestWaysOut_Slow fails if any combination of a relation, a type and a way out returns another value.
func TestWaysOut_Slow(t *testing.T) {
	longtest.Slow(t)
	site := open(t, Config{Nodes: 3, Postgres: true})
	steps := []step{{way: copyWays[0], size: size{rows: 3}}, {way: insertWays[0], size: size{rows: 1}, changes: 5}}
	run(t, site, mapped(testedKinds(), func(k kind) Case {
		return Case{kind: k, allTypes: true, steps: steps, waysOut: site.waysOut(k, 4)}
	}))
}

// testedKinds has only the simplest and the richest with -short, which is for the race build.
func testedKinds() []kind {
	return filtered(kinds, func(k kind) bool { return !testing.Short() || k == kinds[0] || k.counter == keyCounter })
}

// TestSizes_Slow fails if a value changes beyond a boundary. With -short, it tries only the draws and groups of COPY.
func TestSizes_Slow(t *testing.T) {
	longtest.Slow(t)
	site, d := open(t, Config{Nodes: longtest.Or(1, 3), Postgres: true}), dice{rand.New(rand.NewPCG(1, 1))}
	var cases []Case
	for range longtest.Or(1, 3) {
		for i, b := range slices.Concat(rowBoundaries, byteBoundaries) {
			s := largeSizes[i]
			k, way := reaching(d, site.Config, b)
			c := Case{kind: k, steps: []step{{way: way, size: s}}}
			if longtest.Wanted() || s.cost() <= 5000 {
				c.waysOut = shuffled(d, site.waysOut(k, s.cost()))[:2]
			}
			if !testing.Short() || slices.Contains([]string{"maxRows", "copyChunkBytes"}, b.constant) {
				cases = append(cases, c)
			}
		}
	}
	run(t, site, cases)
}

// reaching returns a relation and a way in whose rows pass the code with a boundary.
func reaching(d dice, cfg Config, b boundary) (kind, *wayIn) {
	fits, prefix := kind.hasCounter, "COPY"
	switch {
	case b.dir == "cmd/walle/outbox":
		fits, prefix = kind.isClaimed, "walle outbox"
	case b.dir == "cmd/walle/load":
		prefix = "walle load"
	case b.constant == "maxQueuedRows":
		fits, prefix = kind.isClaimed, "INSERT"
	}
	k := pick(d, filtered(kinds, fits)...)
	return k, pick(d, filtered(cfg.waysIn(k, 1), func(w *wayIn) bool { return strings.HasPrefix(w.name, prefix) && w.gives == someColumns })...)
}

// TestRandom_Slow runs a campaign like that of tools/oracle -roundtrip.
func TestRandom_Slow(t *testing.T) {
	longtest.Slow(t)
	site := openAll(t)
	cases := make([]Case, longtest.Or(100, 1000))
	for n := range cases {
		cases[n] = site.Random(1, n)
	}
	run(t, site, cases)
}

// TestGenerator_Slow fails if PostgreSQL stores or prints a value otherwise than the generator expects, in any format.
func TestGenerator_Slow(t *testing.T) {
	longtest.Slow(t)
	d := dice{rand.New(rand.NewPCG(1, 1))}
	trip := &trip{ctx: t.Context(), dice: d, protocols: d, site: open(t, Config{Nodes: 1, Postgres: true})}
	defer trip.close()
	defer func() {
		if reason := recover(); reason != nil {
			t.Error(reason)
		}
	}()
	trip.relation = newRelation(d, "generated", kind{table: true}, shape{allTypes: true})
	pg := trip.connect(trip.site.postgres.DSN())
	pg.exec("CREATE TABLE generated (arrival serial, %s)", joined(trip.columns, ", ", trip.declaration))
	for _, f := range []copyFormat{textFormat, csvFormat, binaryFormat} {
		pg.send(f.statements(trip, trip.drawBatch(d, &wayIn{}, trip.columns, size{rows: 100})))
	}
	query := "SELECT " + listOf(trip.columns) + " FROM generated ORDER BY arrival"
	for pg.format = range int16(2) {
		trip.expectAll(pg.query("%s", query))
	}
	for _, f := range []copyFormat{textFormat, csvFormat, quotedFormat, binaryFormat} {
		trip.expectBytes(pg.exec("COPY (%s) TO STDOUT (%s)", query, f.options).copied, f.write(stored(trip.columns, trip.rowsFrom(0))))
	}
}

func openAll(t *testing.T) *Site {
	cfg := Config{Nodes: 3, Postgres: true, Packages: os.Getenv("WALLE_PACKAGES")}
	if cfg.Packages == "" {
		t.Run("packages", func(t *testing.T) { installed.Need(t, errors.New("WALLE_PACKAGES is not set: use .ci/run round_trip")) })
	}
	return open(t, cfg)
}

func open(t *testing.T, cfg Config) *Site {
	var err error
	if cfg.Program, err = rig.Program(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	site, err := Open(t.Context(), cfg)
	if errors.Is(err, installed.ErrNoServer) {
		installed.Need(t, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := site.Close(); err != nil {
			t.Error(err)
		}
	})
	return site
}

func run(t *testing.T, site *Site, cases []Case) {
	for n := range cases {
		if cases[n].seed == 0 {
			cases[n].Number, cases[n].seed = n, uint64(n)
		}
	}
	cases = filtered(cases, func(c Case) bool { return *only < 0 || c.Number == *only })
	passed := site.RunAll(t.Context(), cases, func(f *Failure) {
		if *only >= 0 {
			t.Log(strings.Join(f.Log, "\n"))
		}
		t.Error(f)
	})
	t.Logf("%d of %d cases passed", passed, len(cases))
}
