package claim

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/pgerror"
)

// slowClaim corrects the error of a CLAIM that slow nodes have delayed.
type slowClaim struct {
	session *session.Session
	desc    state.Desc
	worked  atomic.Bool // a majority was busy storing the claim's term
}

func (c *slowClaim) observe(ctx context.Context) context.Context {
	return progress.WithObserver(ctx, func() { c.worked.Store(true) })
}

func (c *slowClaim) correct(err error) error {
	view := c.session.Cluster()
	if err == nil || !c.worked.Load() && view.Engine.Patience.Pace() == 0 {
		return err
	}
	switch told := c.session.Node().Explain(err); {
	case told.Message == failure.ErrStatementTimeout.Message && session.LocksFirst(c.session.Settings().Timeouts):
		// lock_timeout expired first, and programs retry a CLAIM after that error.
		return withDetail(failure.ErrLockTimeout, told.Detail)
	case c.worked.Load() && view.Engine.Patience.Slowness() == "" &&
		c.desc.Config.Majority(view.Alive) && strings.HasPrefix(told.Message, "no majority of the replicas"):
		return pgerror.Newf(told.Code, "the replicas of %s \"%s\" are slow", cluster.Noun(c.desc), quote.Line(c.desc.Name)).
			WithDetail("A majority has answered, but has not stored the claim in time.").WithHint(failure.HintSlow)
	}
	return err
}
