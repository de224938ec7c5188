package state

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// A restored term must be above what the source can have issued, and above an earlier restore, with any clock.
func TestRestoredTerm(t *testing.T) {
	for _, year := range []int{1970, 2025, 2030, 2100, 2300} {
		now := time.Date(year, 6, 1, 0, 0, 0, 0, time.UTC)
		for _, seen := range []replication.Term{0, 7, RecoveryGap << 32, 1 << 61, RestoreMax} {
			term := RestoredTerm(seen, now)
			if recovered := seen + (3*RecoveryGap+1000)<<32; term <= recovered || term > 1<<63-1<<56 {
				t.Errorf("%d: term %d becomes %d", year, seen, term)
			}
			if later := RestoredTerm(seen, now.Add(time.Millisecond)); year >= 2025 && year <= 2100 && later < term+1000 {
				t.Errorf("%d: term %d becomes %d, and then %d", year, seen, term, later)
			}
		}
	}
}

// newestLog returns a log in the newest format.
func newestLog(t *testing.T) *log {
	l := newLog(t)
	l.fold.now.cluster = VersionNewest
	return l
}

// A recovery of a restored stream must raise its terms. Its grants must name no role that is gone.
func TestRestoredStream(t *testing.T) {
	l := newestLog(t)
	id := l.add(&StreamRestored{Step: RestoreBegun, Node: 12, Stream: *created("s")}).Desc.ID
	if settled := l.fold.Snapshot().Dump(time.Now()).Settled; settled >= id {
		t.Errorf("stream %d can still appear, but ids up to %d are settled", id, settled)
	}
	done := &StreamRestored{Step: RestoreDone, ID: id, Stream: *created("s"), Term: RestoredTerm(5, time.Now())}
	done.Access = &rights.Access{Owner: rights.FirstOID}
	l.wantKind(l.add(done), api.KindInvalid)
	done.Access.Owner = rights.PgMonitor
	d := l.add(done).Desc
	if d.Access.Owner != rights.PgMonitor {
		t.Errorf("the owner is %d", d.Access.Owner)
	}
	if c := d.survivedBy([]replication.NodeID{12}, d.Config.Number+1).Config; c.SinceRecovery(done.Term + 1<<31) {
		t.Errorf("term %d counts as one from after the recovery in %v", done.Term, c)
	}
}

// The catalog must remember the last renames and drops that had an effect, also when it is saved.
func TestNameChanges(t *testing.T) {
	l := newestLog(t)
	l.add(created("taken"))
	id := l.add(created("s")).Desc.ID
	for i := range nameChangesMax {
		l.add(&StreamAltered{ID: id, Name: fmt.Sprint("s", i)})
	}
	before := l.fold.Snapshot()
	l.wantKind(l.add(&StreamAltered{ID: id, Name: "taken"}), api.KindExists)
	l.add(&StreamDropped{ID: id})
	list := l.fold.Snapshot().nameChanges
	first, last := list[0], list[len(list)-1]
	if len(list) != nameChangesMax || first.From != "s0" || first.To != "s1" || last.ID != id || last.To != "" {
		t.Fatalf("%d changes, from %+v to %+v", len(list), first, last)
	}
	if before.nameChanges[0].From != "s" {
		t.Errorf("a snapshot has changed: %+v", before.nameChanges[0])
	}
	back, err := decodeFold(l.fold.Encode())
	if err != nil || !reflect.DeepEqual(back.now.nameChanges, list) {
		t.Errorf("the saved changes differ, %v", err)
	}
}
