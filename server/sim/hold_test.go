package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/engine"
)

// A trim takes one job while no worker calls. The consumer is lost only if that job was never tried, and in any case its
// hold must keep the later jobs from the retention.
func TestHoldOutlastsTrimOfJob(t *testing.T) {
	for name, outcome := range map[string]dispatch.Settlement{
		"untried":   {},
		"parked":    {Verb: dispatch.Park},
		"due again": {Verb: dispatch.Retry, Delay: time.Second},
		"delayed":   {Verb: dispatch.Retry, Delay: time.Hour},
		"postponed": {Verb: dispatch.Postpone, Delay: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			withCrew(t, localTrip, func(c *crew) {
				n1 := c.nodes[0]
				alter := func(req catalog.AlterRequest) {
					_, err := n1.catalog.Statements.AlterStream(c.Context(), req)
					c.check(err)
				}
				alter(catalog.AlterRequest{Name: crewName, Consumer: true, Hold: state.On})
				c.fill(4, 4)
				isTried := name != "untried"
				if isTried {
					outcome.Receipts = c.receive(0, time.Second)
					c.settle(0, outcome)
				}
				alter(catalog.AlterRequest{Name: "s", Options: state.Options{Retention: state.Retention{Age: time.Second}}})
				c.elapse(20 * time.Second)

				_, err := n1.engine.Trim(c.Context(), engine.TrimRequest{Stream: c.desc.ID, Config: c.desc.Config, First: 3})
				c.check(err)
				c.elapse(5 * time.Minute)
				if b, err := n1.engine.Latest(c.Context(), c.desc.ID, c.desc.Config); b.First != 3 || err != nil {
					c.Errorf("the jobs 3 to 5 are held, and the stream has %+v, %v", b, err)
				}
				workers, _ := n1.catalog.Snapshot().Consumer(crewName)
				if p, err := n1.catalog.ProgressOf(c.Context(), workers); p.IsLost(3) == isTried || err != nil {
					c.Errorf("the consumer is lost: %v, %v", p.IsLost(3), err)
				}
			})
		})
	}
}
