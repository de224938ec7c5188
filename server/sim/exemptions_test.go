package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A slow link excuses an unknown outcome only if it was busy at that time.
func TestExemptionForBusyLink(t *testing.T) {
	const ms = time.Millisecond
	insert := &statement{began: moment{at: 1000 * ms}, ended: moment{at: 1200 * ms}}
	for j, excused := range map[jam]bool{
		{950 * ms, 1100 * ms}: true, {800 * ms, 950 * ms}: false, {1250 * ms, 1400 * ms}: false, {1000 * ms, 1060 * ms}: false,
	} {
		if n := (&network{jams: []jam{j}}); n.outlasts(200*ms, insert) != excused || n.outlasts(300*ms, insert) {
			t.Errorf("%v: want %t for a short lease, and false for a longer one", j, excused)
		}
	}
}

// Damage excuses a second fetch only just after its repair, and stands for a copy only while that exists.
func TestExemptionForDamage(t *testing.T) {
	with := calm(3, allNear)
	with.damaged = true
	stageScene(t, with, func(s *scene) {
		id, n3, l := s.createWritten(1, 2, 3), s.host(3), &s.world.ledger
		entry := func(is func(*record) bool) func() bool {
			return func() bool {
				l.mu.Lock()
				defer l.mu.Unlock()
				return is(l.streams[id].at[1][0])
			}
		}
		if !n3.running().disk.lose(id, 1, 1) {
			s.Fatal("the entry is not on all disks")
		}
		s.await("the repair is an excuse", entry(func(r *record) bool { return r.justRepairedOn(n3) }))
		s.await("that excuse has expired", entry(func(r *record) bool { return !r.justRepairedOn(n3) }))
		s.move(1, 2)
		s.await("the deleted copy does not count", entry(func(r *record) bool { return len(r.withDamaged(s.hosts(1), nil)) == 1 }))
	})
}

// A recovery of the catalog excuses a refused retry only afterwards, and only if a default of the two rows is lost.
func TestExemptionForLostDefaults(t *testing.T) {
	stageScene(t, calm(1, allNear), func(s *scene) {
		schemaWith := func(value string) *state.Schema {
			added := state.Column{Name: "added", Default: []byte(value)}
			return &state.Schema{Columns: []state.Column{{Name: "key"}, {Name: "payload"}, {Name: "version"}, added}}
		}
		d, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "s", Schema: schemaWith("former")})
		s.must(err)
		_, err = s.on(1).catalog.Statements.RedefineColumns(s.Context(), "s", nil, func(schema *state.Schema) error {
			schema.Columns[versionColumn+1].Redefine(state.Definition{Default: []byte("present")})
			return nil
		})
		s.must(err)
		w := &world{latest: s.world.newest(), keyClient: &keyClient{}}
		w.history.recoveries = []recovery{{stream: replication.SystemStream, at: time.Minute}}
		for _, c := range []struct {
			stored, retried string
			at              time.Duration
			excused         bool
		}{
			{"lost", "present", time.Hour, true}, {"lost", "present", time.Second, false},
			{"former", "present", time.Hour, false}, {"lost", "lost", time.Hour, false},
		} {
			retry := &sharedAppend{statement: &statement{ended: moment{at: c.at}}, desc: d}
			stored, retried := sharedRow(schemaWith(c.stored), payload{}, 1), sharedRow(schemaWith(c.retried), payload{}, 1)
			if (&sequenceCheck{world: w}).forgetsDefaults(retry, stored, retried) != c.excused {
				s.Errorf("wrong for %+v", c)
			}
		}
	})
}
