package pgfront_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/engine/enginetest"
)

func TestClaimRacesWithDrop(t *testing.T) { raceWithClaim(t, "DROP STREAM %s") }

func TestClaimRacesWithRename(t *testing.T) { raceWithClaim(t, "ALTER STREAM %s RENAME TO %[1]s_old") }

// raceWithClaim demands that exactly one of a CLAIM and a statement that takes the stream's name succeeds, however they
// overlap.
func raceWithClaim(t *testing.T, statement string) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		const trip = 2 * time.Millisecond
		s.nodes.Separate(trip)
		leader, operator := s.connect(0), s.connect(1)
		winners := make(map[bool]bool)
		for i := range 40 {
			name, headStart := fmt.Sprint("s", i), time.Duration(i-10)*trip/4
			exec(t, operator, "CREATE STREAM "+name)
			time.Sleep(time.Second)
			var claimed, taken error
			var both sync.WaitGroup
			both.Go(func() {
				time.Sleep(headStart)
				_, claimed = leader.Exec(t.Context(), "CLAIM STREAM "+name+" WITH (renew = 'client')")
			})
			both.Go(func() {
				time.Sleep(-headStart)
				_, taken = operator.Exec(t.Context(), fmt.Sprintf(statement, name))
			})
			both.Wait()
			what := fmt.Sprintf("%s, %v before CLAIM", fmt.Sprintf(statement, name), headStart)
			winners[taken == nil] = true
			if taken == nil {
				wantError(t, what, claimed, "42P01")
			} else {
				wantError(t, what, taken, "55006")
				exec(t, leader, "INSERT INTO "+name+" VALUES ('x')")
			}
		}
		if len(winners) != 2 {
			t.Errorf("%s: one side has always won", statement)
		}
	})
}

// A stream whose members do not answer may have a leader. Only FORCE drops it, and not before a lease has passed.
func TestDropWithoutMembers(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s WITH (members = '{n3}', lease = '40s')",
			"CREATE STREAM shared WITH (members = '{n3}', writers = 'any')")
		s.nodes.Nodes[2].Stop()
		refused(t, conn, "DROP STREAM s", "57P03")
		refused(t, conn, "ALTER STREAM s RENAME TO t", "57P03")
		began := time.Now()
		exec(t, conn, "DROP STREAM s FORCE")
		if took := time.Since(began); took < 40*time.Second {
			t.Errorf("FORCE has waited for only %v", took)
		}
		refused(t, conn, "DROP STREAM shared", "08007")
		eventually(t, conn, "0", "SELECT count(*)::text FROM walle.streams")
	})
}
