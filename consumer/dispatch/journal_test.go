package dispatch

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
)

// FinishedAt never decreases, so it must come from the agreed time: one date from a wrong machine would stay.
func TestFinishedAtAgreedTime(t *testing.T) {
	j, q := journal{untilSnapshot: 1}, queue.New(state.Workers{}, 0, queue.Limits{})
	j.last.Extended, q.Now.Wall = true, 42
	q.SkipAbandoned(1, 1)
	j.record(q, true)
	if got := j.last.FinishedAt; got != 42 {
		t.Errorf("the entry was finished at %d, want 42", got)
	}
}
