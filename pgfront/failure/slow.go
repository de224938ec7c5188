package failure

import (
	"fmt"
	"math"
	"strings"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// blameSlowness rewrites the error of a statement that timed out waiting for a majority, if the members are connected
// but slow. The usual hint suggests a recovery, which would give up healthy replicas.
func (x *Explainer) blameSlowness(out *pgerror.Error, e described) {
	if e.Kind != engine.KindNoQuorum && e.Kind != engine.KindUnknown || e.Op == "read" && e.Entry != 0 {
		return
	}
	slowness := x.engine.Patience.Slowness()
	desc, ok := x.catalog.Snapshot().Describe(e.Stream)
	if slowness == "" || !ok || desc.IsRecovering() || desc.Restoring || desc.LeaseWait || !desc.Config.Majority(x.alive) {
		return
	}
	out.Detail = strings.TrimSpace(out.Detail + " " + slowness)
	if e.Kind == engine.KindUnknown {
		return
	}
	out.Message = fmt.Sprintf("the replicas of %s %s are slow", cluster.Noun(desc), e.stream)
	if e.Stream == replication.SystemStream {
		out.Message = "the catalog's replicas are slow"
	}
	out.Hint = HintSlow
	if trip := x.engine.Patience.Pace().Trips(1); trip > 0 && e.Op != "read" && e.Stream != replication.SystemStream {
		out.Hint += fmt.Sprintf(" At this speed, the option lease should be at least %.0fs, and append_timeout at least %.0fs.",
			math.Ceil(4*trip.Seconds()), math.Ceil(20*trip.Seconds()))
	}
}

const HintSlow = "Nothing was done. Try again, and look at walle.health for the cause."
