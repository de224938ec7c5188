package pgfront

import (
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/replication"
)

// blameSlowness rewrites the error of a statement that has waited in vain for a majority, if the members are connected
// and slow. The usual hint leads to a recovery, which would give up replicas that are well.
func (s *Server) blameSlowness(out *pgerror.Error, e described) {
	if e.Kind != engine.KindNoQuorum && e.Kind != engine.KindUnknown || e.Op == "read" && e.Entry != 0 {
		return
	}
	slowness := s.cfg.Engine.Patience.Slowness()
	desc, ok := s.cfg.Catalog.Snapshot().Describe(e.Stream)
	if slowness == "" || !ok || desc.IsRecovering() || desc.Restoring || desc.LeaseWait || !desc.Config.Majority(s.cfg.Alive) {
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
	out.Hint = "Nothing was done. Try again, and look at walle.health for the cause."
	if least := s.cfg.Engine.Patience.Pace().Trips(4); e.Op != "read" && e.Stream != replication.SystemStream && desc.ClaimLease() < least {
		out.Hint += fmt.Sprintf(" At this speed the option lease must be at least %v.", least.Truncate(time.Second)+time.Second)
	}
}
