package pgfront

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync/atomic"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query/pgerror"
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
	out.Hint = hintSlow
	if trip := s.cfg.Engine.Patience.Pace().Trips(1); trip > 0 && e.Op != "read" && e.Stream != replication.SystemStream {
		out.Hint += fmt.Sprintf(" At this speed, the option lease should be at least %.0fs, and append_timeout at least %.0fs.",
			math.Ceil(4*trip.Seconds()), math.Ceil(20*trip.Seconds()))
	}
}

const hintSlow = "Nothing was done. Try again, and look at walle.health for the cause."

// slowClaim corrects the error of a CLAIM that slow nodes have delayed.
type slowClaim struct {
	session *session
	desc    state.Desc
	worked  atomic.Bool // a majority has been storing its term
}

func (c *slowClaim) observe(ctx context.Context) context.Context {
	return progress.WithObserver(ctx, func() { c.worked.Store(true) })
}

func (c *slowClaim) correct(err error) error {
	server := c.session.server
	if err == nil || !c.worked.Load() && server.cfg.Engine.Patience.Pace() == 0 {
		return err
	}
	switch told := server.explain(err); {
	case told.Message == errStatementTimeout.Message && locksFirst(c.session.settings.Timeouts):
		return withDetail(errLockTimeout, told.Detail) // it was due first, and programs repeat the CLAIM after it
	case c.worked.Load() && server.cfg.Engine.Patience.Slowness() == "" &&
		c.desc.Config.Majority(server.cfg.Alive) && strings.HasPrefix(told.Message, "no majority of the replicas"):
		return pgerror.Newf(told.Code, "the replicas of %s \"%s\" are slow", cluster.Noun(c.desc), quote.Line(c.desc.Name)).
			WithDetail("A majority has answered, but has not stored the claim in time.").WithHint(hintSlow)
	}
	return err
}
