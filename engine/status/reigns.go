package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Reigns returns the latest reigns of a stream, the newest first, from the first majority that answers. Without one, it
// returns an error. Only nodes from cluster version 14 on answer.
func (in *Inspector) Reigns(ctx context.Context, id replication.StreamID, config replication.Configuration) ([]replication.Reign, error) {
	config = in.cfg.Newest(id, config)
	asking, cancel := context.WithTimeout(ctx, in.cfg.Timeout())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	nodes := config.Nodes()
	answers := make(chan reignsAnswer, len(nodes))
	for _, n := range nodes {
		running.Go(func() { answers <- in.askReigns(asking, n, id) })
	}
	var reports []replication.ReignReport
	var answered []replication.NodeID
	for range nodes {
		if a := <-answers; a.Hosted {
			reports = append(reports, replication.ReignReport{
				List: replication.Reigns(a.List), LogTerm: a.LogTerm, Silence: a.Silence, Leased: a.Leased,
			})
			answered = append(answered, a.from)
		}
		if config.Majority(func(n replication.NodeID) bool { return slices.Contains(answered, n) }) {
			return replication.ReignsOf(reports, in.cfg.Clock.Wall()), nil
		}
	}
	if ctx.Err() != nil || in.cfg.Closing.Err() != nil {
		return nil, in.cfg.Ended(ctx, "read", id)
	}
	return nil, in.cfg.Failure("read", id, ErrNoQuorum)
}

// ReignsHere returns the report of this node's replica; false if it has none.
func (in *Inspector) ReignsHere(id replication.StreamID) (replication.ReignReport, bool) {
	return in.cfg.Node.Reigns(id)
}

// reignsCall asks a member for its list of a stream's reigns.
var reignsCall = rpc.Declare[replication.StreamID, reignsAnswer]("engine/reigns", rpc.JSON, rpc.JSON)

// reignsAnswer is a replication.ReignReport as JSON, so do not rename its fields.
type reignsAnswer struct {
	Hosted  bool
	List    []byte
	LogTerm replication.Term
	Silence time.Duration
	Leased  bool

	from replication.NodeID
}

// askReigns asks a member for its reigns. It asks again while the member has no replica, since the member may not
// have heard of a stream that has just been created.
func (in *Inspector) askReigns(ctx context.Context, n replication.NodeID, id replication.StreamID) (a reignsAnswer) {
	for delay := (backoff.Delay{Min: 2 * time.Millisecond, Max: 100 * time.Millisecond}); ; {
		var err error
		if n == in.cfg.Self {
			a = in.answerReigns(ctx, id)
		} else if a, err = reignsCall.Call(ctx, in.cfg.Peers, n, id); err != nil {
			return reignsAnswer{from: n}
		}
		if a.Hosted || !delay.Wait(ctx) {
			a.from = n
			return a
		}
	}
}

func (in *Inspector) answerReigns(_ context.Context, id replication.StreamID) reignsAnswer {
	r, hosted := in.ReignsHere(id)
	return reignsAnswer{Hosted: hosted, List: []byte(r.List), LogTerm: r.LogTerm, Silence: r.Silence, Leased: r.Leased}
}
