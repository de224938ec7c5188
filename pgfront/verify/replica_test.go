package verify

import (
	"context"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/replication"
)

// A descending walle.verify() must not hold the runs of the whole stream, which no limit on memory would notice.
func TestRunsBackwards(t *testing.T) {
	var checked int
	next := runsBackwards(3, 10, 4, func(from, to replication.EntryID) (nextRun, error) {
		return func(context.Context) (scrub.Run, bool, error) {
			if from > to {
				return scrub.Run{}, false, nil
			}
			from++
			checked++
			return scrub.Run{First: from - 1, Last: from - 1}, true, nil
		}, nil
	})
	var ids []replication.EntryID
	for {
		run, ok, err := next(t.Context())
		if err != nil || checked-len(ids) > 4 {
			t.Fatalf("%d runs are checked after %v: %v", checked, ids, err)
		}
		if !ok {
			break
		}
		ids = append(ids, run.Last)
	}
	if want := []replication.EntryID{10, 9, 8, 7, 6, 5, 4, 3}; !slices.Equal(ids, want) {
		t.Errorf("got %v, want %v", ids, want)
	}
}
