package backup

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/tools/longtest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestModel_Slow")
	seeds     = flag.Uint64("seeds", 3, "how many seeds TestModel_Slow runs")
)

// TestModel_Slow fails if a restore to some time differs from what a model says, after random statements, backups and
// prunes, of which many are killed.
//
//	go test ./cmd/walle/backup -run Model -args -seed 100 -seeds 50
func TestModel_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			m := &model{t: t, random: rand.New(rand.NewPCG(seed, 0)), source: startNode(t), target: startNode(t),
				dir: t.TempDir(), live: streamSet{}, entries: map[int][]string{}, saved: map[[2]int]bool{}}
			m.source.exec("CREATE ROLE anna", "CREATE ROLE ben")
			for step := 1; step <= 120; step++ {
				m.step()
				if step%40 == 0 {
					m.backup(false)
					for range 5 {
						m.checkRestore()
					}
				}
			}
		})
	}
}

type model struct {
	t              *testing.T
	random         *rand.Rand
	source, target *node
	dir            string

	live    streamSet
	moments []moment         // after each step
	runs    []moment         // those whose records are in the place
	entries map[int][]string // all that were ever appended, by stream id
	saved   map[[2]int]bool  // the streams and entries that a run has written, even one that was killed
}

// streamSet is the streams by their ids.
type streamSet map[int]modelStream

type modelStream struct {
	name, owner string
	leaseMS     int
	base, tail  int
}

type moment struct {
	at      time.Time
	streams streamSet
}

func (m *model) exec(format string, args ...any) {
	m.t.Logf(format, args...)
	m.source.exec(fmt.Sprintf(format, args...))
}

func (m *model) step() {
	ids := slices.Sorted(maps.Keys(m.live))
	name := string(rune('a' + m.random.IntN(6))) // few names, so that they move between streams
	free := !slices.ContainsFunc(ids, func(id int) bool { return m.live[id].name == name })
	switch n := m.random.IntN(100); {
	case free && (n < 25 || len(ids) == 0):
		m.exec("CREATE STREAM %s", name)
		id, _ := strconv.Atoi(m.source.query("SELECT stream_id FROM walle.streams WHERE name = " + literal(name)))
		m.live[id] = modelStream{name: name, owner: "walle", leaseMS: 10000}
	case n < 80:
		m.change(ids[m.random.IntN(len(ids))], name, free)
	default:
		m.backup(m.random.IntN(2) == 0)
	}
	m.moments = append(m.moments, moment{time.Now(), maps.Clone(m.live)})
}

func (m *model) change(id int, name string, free bool) {
	s := m.live[id]
	switch n := m.random.IntN(100); {
	case n < 8:
		m.exec("DROP STREAM %s", s.name)
		delete(m.live, id)
		return
	case n < 30 && free:
		m.exec("ALTER STREAM %s RENAME TO %s", s.name, name)
		s.name = name
	case n < 35:
		s.leaseMS = 1000 + m.random.IntN(1000)
		m.exec("ALTER STREAM %s SET (lease = '%dms')", s.name, s.leaseMS)
	case n < 40:
		s.owner = []string{"anna", "ben"}[m.random.IntN(2)]
		m.exec("ALTER STREAM %s OWNER TO %s", s.name, s.owner)
	case n < 55 && s.tail > s.base:
		s.base += 1 + m.random.IntN(s.tail-s.base)
		m.exec("TRIM STREAM %s TO %d", s.name, s.base+1)
	default:
		m.source.fill(s.name, 1+m.random.IntN(4))
		added := m.source.query(fmt.Sprintf("SELECT %s FROM %s WHERE entry_id > %d", entryColumns, s.name, s.tail))
		m.entries[id] = append(m.entries[id], strings.Split(added, ", ")...)
		s.tail = len(m.entries[id])
		m.t.Logf("append to %s up to %d", s.name, s.tail)
	}
	m.live[id] = s
}

const entryColumns = "entry_id, term, appended_at, data"

// backup runs one, perhaps with a prune. A killed run changes nothing in the place from some operation on.
func (m *model) backup(kill bool) {
	left := -1
	if kill {
		left = m.random.IntN(7)
	}
	r := m.source.newRun(watched{place.Directory(m.dir), func(operation, name string) error {
		if left == 0 {
			return errKilled
		}
		if operation != "get" {
			left--
		}
		if key, f, ok := parseFile(place.File{Name: name}); ok && operation == "put" {
			for id := f.before.ID + 1; id <= f.last.ID; id++ {
				m.saved[[2]int{int(key.id), int(id)}] = true
			}
		}
		return nil
	}})
	began := time.Now()
	if r.prune = m.random.IntN(3) == 0; r.prune && len(m.moments) > 0 && m.random.IntN(8) > 0 {
		r.keep = began.Sub(m.moments[m.random.IntN(len(m.moments))].at)
	}
	err := r.backup(m.t.Context())
	r.cluster.close(m.t.Context())
	m.t.Logf("backup, prune %v, keep %v: %v", r.prune, r.keep, err)
	if err != nil && left != 0 {
		m.t.Fatal(err)
	}
	m.noteRecords(r, began, err == nil)
}

// noteRecords updates m.runs, and fails if a run has removed more or less than it should.
func (m *model) noteRecords(r *run, began time.Time, succeeded bool) {
	records, err := listRecords(m.t.Context(), place.Directory(m.dir))
	if err != nil {
		m.t.Fatal(err)
	}
	if n := len(records); n > 0 && !records[n-1].began.Before(began.Truncate(time.Microsecond)) {
		m.runs = append(m.runs, moment{records[n-1].began, maps.Clone(m.live)})
	} else if succeeded {
		m.t.Fatal("the run has no record")
	}
	expired := 0
	for r.prune && expired+1 < len(m.runs) && !m.runs[expired+1].at.After(m.runs[len(m.runs)-1].at.Add(-r.keep)) {
		expired++
	}
	removed := len(m.runs) - len(records)
	if removed > expired || succeeded && removed != expired {
		m.t.Fatalf("%d records were removed, and %d had expired", removed, expired)
	}
	m.runs = m.runs[removed:]
	if len(records) > 0 {
		wantIntact(m.t, m.dir)
	}
	if succeeded && r.prune {
		m.wantNoGarbage()
	}
}

func (m *model) wantNoGarbage() {
	all, err := listFolders(m.t.Context(), place.Directory(m.dir))
	if err != nil {
		m.t.Fatal(err)
	}
	for key, d := range all.byKey {
		if key.created > m.runs[0].at.UnixMicro() { // what a killed run has left of it may stay as long as a record would
			continue
		}
		for _, f := range d.files {
			if !slices.ContainsFunc(m.runs, func(r moment) bool {
				s, ok := r.streams[int(key.id)]
				return ok && int(f.last.ID) > s.base
			}) {
				m.t.Fatalf("no record needs %s", f.name)
			}
		}
	}
}

// expect returns what a restore to a moment has to give, and whether it has to report a stream as lost.
func (m *model) expect(then moment) (want streamSet, lost bool) {
	var earlier, later streamSet
	for _, r := range m.runs {
		if !r.at.After(then.at) {
			earlier = r.streams
		}
		later = r.streams
		if !r.at.Before(then.at) {
			break
		}
	}
	want = streamSet{}
	for id, s := range then.streams {
		before, inEarlier := earlier[id]
		after, inLater := later[id]
		gap := false // entries were trimmed before any run had them
		for e := before.tail + 1; e <= after.base; e++ {
			gap = gap || !m.saved[[2]int{id, e}]
		}
		w := before
		switch {
		case !inEarlier && !inLater:
			continue
		case !inEarlier && after.base > s.tail:
			lost = true
			continue
		case !inEarlier:
			w, w.tail = after, s.tail
		case inLater && !gap:
			w.tail = s.tail
		case inLater && after.base <= s.tail:
			w.base, w.tail = after.base, s.tail
		}
		w.name = s.name
		want[id] = w
	}
	return want, lost
}

// checkRestore restores to a random time that the backup covers, after an attempt that is killed.
func (m *model) checkRestore() {
	times := slices.DeleteFunc(slices.Concat(m.moments, m.runs),
		func(o moment) bool { return o.at.Before(m.runs[0].at) })
	then := times[m.random.IntN(len(times))]
	then.at = then.at.Truncate(time.Microsecond)
	want, lost := m.expect(then)
	m.t.Logf("restore to %s: %v", timeText(then.at), then.streams)

	m.killedRestore(then.at)
	out, err := m.target.command(RestoreCommand(), m.dir, "--roles", "--until", timeText(then.at))
	if lost != strings.Contains(out, errTrimmed.Error()) {
		m.t.Fatalf("a stream is lost: %v; the restore says:\n%s", lost, out)
	}
	whole := true
	for id, s := range then.streams {
		got, restored := want[id]
		if !restored || got.tail != s.tail || got.base > s.base {
			whole = false
			if restored {
				wantSays(m.t, out, "again with --stream "+s.name)
			}
		}
	}
	doubted := regexp.MustCompile(`again with --stream (\S+)`).FindAllStringSubmatch(out, -1)
	if (err == nil) != (whole && doubted == nil) {
		m.t.Fatalf("the backup has all entries: %v; the restore says:\n%s", whole, out)
	}
	for _, hint := range doubted {
		m.target.restore(m.dir, "--until", timeText(then.at), "--stream", hint[1])
	}
	var rows []string
	for _, s := range want {
		rows = append(rows, fmt.Sprint(s.name, " ", s.owner, " ", s.leaseMS, s.base+1, s.tail))
	}
	slices.Sort(rows)
	m.target.want(`SELECT name, tableowner, lease_ms, first_entry_id, tail_entry_id
		FROM walle.streams JOIN pg_tables ON tablename = name AND schemaname = 'public' ORDER BY name`,
		strings.Join(rows, ", "))
	for id, s := range want {
		m.target.want("SELECT "+entryColumns+" FROM "+s.name, strings.Join(m.entries[id][s.base:s.tail], ", "))
		m.target.exec("DROP STREAM " + s.name)
	}
}

func (m *model) killedRestore(at time.Time) {
	ctx, kill := context.WithCancel(m.t.Context())
	defer kill()
	var left atomic.Int32
	h, err := openHistory(ctx, watched{place.Directory(m.dir), func(string, string) error {
		if left.Add(-1) == 0 {
			kill()
		}
		return ctx.Err()
	}})
	if err != nil {
		m.t.Fatal(err)
	}
	p, err := h.plan(ctx, selection{until: target{at: at}}, func(string) {})
	if err != nil {
		m.t.Fatal(err)
	}
	left.Store(int32(1 + m.random.IntN(4)))
	r := &restore{cluster: m.target.connect(), bar: terminal.NewBar(io.Discard), cut: true, withRoles: true}
	m.t.Logf("killed restore: %v", r.run(ctx, p))
	r.cluster.close(ctx)
}
