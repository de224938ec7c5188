package keys

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// mostlyRising returns values that rise, apart from a few that are null, failed, repeated, too low or too high.
func mostlyRising(count int) []segment.Value {
	values, r := make([]segment.Value, count), rand.New(rand.NewPCG(1, 2))
	for i := range values {
		v := &values[i]
		*v = segment.Value{Rank: segment.Rank{uint64(1000 + i)}, HasRank: true}
		switch kind := r.IntN(150); {
		case kind == 0:
			v.Rank[0]--
		case kind == 1:
			v.Rank[0] -= 500
		case kind == 2:
			v.Rank[0] += 40
		case i == count/2:
			*v = segment.Value{Null: true}
		case i == count-100:
			*v = segment.Value{Failed: true}
		}
	}
	return values
}

// holds is the slow and obvious counterpart of Proves.
func holds(claim Latest, values []segment.Value) bool {
	for i := len(values) - claim.Count; i < len(values); i++ {
		refutes := func(v segment.Value) bool {
			return v.Failed || (v.Null && claim.NoNulls) || (v.HasRank && v.Rank.Compare(values[i].Rank) >= 0)
		}
		if !values[i].HasRank || slices.ContainsFunc(values[:i], refutes) {
			return false
		}
	}
	return true
}

// TestProves fails if a false claim is proved, or a true one is not, while the window grows and moves. A reader whose
// bounds lag behind the window may miss a true claim.
func TestProves(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const step = 7
		f, index, values := newFixture(t, 1, t.TempDir()), scattered, mostlyRising(300*step)
		index.Plain = true
		index.NewEvaluator = func(context.Context) Evaluator {
			return func(e *replication.Entry, v *segment.Value) { *v = values[e.ID-1] }
		}
		f.open(t.TempDir(), 256)
		f.index.others.keep(map[replication.StreamID][]Definition{testStream: {index}})
		req := engine.ReadRequest{Stream: testStream, Config: f.config}
		for last := step; last <= len(values); last += step {
			f.append(step, 400)
			f.index.others.round()
			for _, commit := range []int{last, last - 2} {
				for _, claim := range []Latest{{testIndex, 1, false}, {testIndex, 5, false}, {testIndex, 5, true}} {
					got := f.index.Proves(f.Context(), req, engine.Bounds{First: 1, Commit: replication.EntryID(commit)}, claim)
					if want := holds(claim, values[:commit]); got != want && (got || commit == last) {
						t.Errorf("%+v for %d of %d entries: got %t", claim, commit, last, got)
					}
				}
			}
		}
	})
}
