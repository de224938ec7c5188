package health

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/monitor/usage"
)

// An overloaded node must be named with its role, and must count as hung only once it gives no answers at all.
func TestOverloadedIsNotHung(t *testing.T) {
	runScene(t, func(s *scene) {
		for _, step := range []struct {
			waiting   int64
			delay     time.Duration
			want, not string
		}{
			{1e6, 3 * time.Second, `degraded node_overloaded n2`, "node_hung"},
			{1e6, 0, `Role "walle" causes`, "degraded"},
			{1e6, time.Hour, "degraded node_hung n2", "node_overloaded"},
			{0, 0, "well", "n2"},
		} {
			s.waiting[1].Store(step.waiting)
			healthCall.Handle(s.Nodes[1].Calls, rpc.Infallible(func(ctx context.Context, req request) report {
				backoff.Sleep(ctx, step.delay)
				return s.checkers[1].answer(ctx, req)
			}))
			for range 10 {
				s.checkers[0].Poll(s.Ctx)
				backoff.Sleep(s.Ctx, time.Second)
			}
			viewer := Viewer{Sees: func(*state.Desc) bool { return true }}
			if got := fmt.Sprint(s.checkers[0].Check(s.Ctx, viewer)); strings.Contains(got, `"walle"`) {
				s.T.Errorf("a role without pg_monitor sees %s", got)
			}
			viewer.Monitors = true
			if got := fmt.Sprint(s.checkers[0].Check(s.Ctx, viewer)); !strings.Contains(got, step.want) || strings.Contains(got, step.not) {
				s.T.Errorf("%+v: %s", step, got)
			}
		}
	})
}

// A node that answers with an error has given no report, so it must not count as healthy.
func TestErrorIsNoReport(t *testing.T) {
	runScene(t, func(s *scene) {
		healthCall.Handle(s.Nodes[1].Calls, func(context.Context, request) (report, error) { return report{}, errors.New("broken") })
		viewer := Viewer{Sees: func(*state.Desc) bool { return true }}
		if got := fmt.Sprint(s.checkers[0].Check(s.Ctx, viewer)); !strings.Contains(got, "degraded link_down n2") {
			s.T.Error(got)
		}
	})
}

// One pause is no overload. A lasting one is blamed on the role that is busy now, not on one that was.
func TestOverloadWithoutTurns(t *testing.T) {
	var busy time.Duration
	w := loadWatch{Load: Load{
		Totals: func() map[rights.OID]usage.Totals { return map[rights.OID]usage.Totals{1: {Time: time.Hour}} },
		Running: func() map[rights.OID]time.Duration {
			busy += time.Minute
			return map[rights.OID]time.Duration{2: busy}
		},
	}}
	for i, delay := range []time.Duration{time.Minute, 0, longDelay, 0, longDelay} {
		if w.found.Load() != nil {
			t.Fatalf("overloaded after %d samples", i)
		}
		w.add(w.sample(delay))
	}
	if o := w.found.Load(); o == nil || o.Role != 2 {
		t.Errorf("got %+v", o)
	}
}
