package dispatch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/replication"
)

// Due entries must not wait while the survey for the position hangs in the archive, nor get its error.
func TestPositionSurveyGivesWay(t *testing.T) {
	for _, hangsFor := range []time.Duration{0, readTimeout + readPause/2} {
		synctest.Test(t, func(t *testing.T) {
			limits := queue.DefaultLimits()
			limits.Stretch, limits.Soon, limits.Followers = 4, 2, 0
			const distant, archived = 1 << 40, 4
			due := []int64{1, distant + 2, distant + 1, distant, 2, 3, 4, 5} // two stretches
			q := queue.New(state.Workers{Due: 1, Retries: state.DefaultRetries()}, 0, limits)
			for i, at := range due {
				q.Pass(queue.Entry{ID: replication.EntryID(i + 1), Due: at})
			}
			read := func(ctx context.Context, from, last replication.EntryID, visit visitor) error {
				if from <= archived {
					<-ctx.Done()
					return ctx.Err()
				}
				for id := from; id <= last; id++ {
					visit(queue.Entry{ID: id, Due: due[id-1]}, nil)
				}
				return nil
			}
			var s surveyor
			defer s.close()
			round := func(now int64) (released int) {
				q.Now.Wall = now
				s.collect(q)
				released = q.Release(len(due))
				s.start(t.Context(), q, read, func() {})
				synctest.Wait()
				return released
			}
			round(1)
			if s.survey == nil || s.survey.From > archived {
				t.Fatalf("the position needs no survey: %+v", s.survey)
			}
			time.Sleep(hangsFor)
			released := round(5) + round(5)
			if released != 4 || s.failure != nil {
				t.Errorf("after %v: %d entries are released, and the failure is %v", hangsFor, released, s.failure)
			}
		})
	}
}
