package status

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// reignsAtOnce is how many streams one call may name. Their lists take up to 2 KiB each.
const reignsAtOnce = 128

// ReignSearch is a question for the reigns of one stream, and its outcome. A reign is the time for which one writer has
// held the stream.
type ReignSearch struct {
	Stream replication.StreamID
	Config replication.Configuration

	Reigns []replication.Reign // the latest ones, the newest first
	Err    error

	reports  []replication.ReignReport
	answered []replication.NodeID
}

func (s *ReignSearch) hasMajority() bool {
	return s.Config.Majority(func(n replication.NodeID) bool { return slices.Contains(s.answered, n) })
}

// Reigns returns the latest reigns of a stream, the newest first, from the first majority that answers. It returns an
// error if no majority answers. A node of release 0.11 refuses the call.
func (in *Inspector) Reigns(ctx context.Context, id replication.StreamID, config replication.Configuration) ([]replication.Reign, error) {
	one := []ReignSearch{{Stream: id, Config: config}}
	in.FindReigns(ctx, one)
	return one[0].Reigns, one[0].Err
}

// FindReigns is Reigns for many streams. It asks each member about many of them in one call.
func (in *Inspector) FindReigns(ctx context.Context, searches []ReignSearch) {
	asking, cancel := progress.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	byNode := make(map[replication.NodeID][]*ReignSearch)
	for i := range searches {
		s := &searches[i]
		s.Config = in.cfg.Newest(s.Stream, s.Config)
		for _, n := range s.Config.Nodes() {
			byNode[n] = append(byNode[n], s)
		}
	}
	var mu sync.Mutex // guards undecided, and the reports of the searches
	var running sync.WaitGroup
	undecided := len(searches)
	for _, n := range slices.Sorted(maps.Keys(byNode)) {
		note := func(s *ReignSearch, report replication.ReignReport) {
			mu.Lock()
			defer mu.Unlock()
			if s.hasMajority() {
				return
			}
			s.reports, s.answered = append(s.reports, report), append(s.answered, n)
			if s.hasMajority() {
				s.Reigns = replication.ReignsOf(s.reports, in.cfg.Clock.Wall())
				undecided--
			}
			if undecided == 0 {
				cancel()
			}
		}
		for some := range slices.Chunk(byNode[n], reignsAtOnce) {
			running.Go(func() { in.askReigns(asking, n, some, note) })
		}
	}
	running.Wait()
	for i := range searches {
		switch s := &searches[i]; {
		case s.hasMajority():
		case ctx.Err() != nil || in.cfg.Closing.Err() != nil:
			s.Err = in.cfg.Ended(ctx, "read", s.Stream)
		default:
			s.Err = in.cfg.Failure("read", s.Stream, ErrNoQuorum)
		}
	}
}

// ReignsHere returns the report of this node's replica; false if it has none.
func (in *Inspector) ReignsHere(id replication.StreamID) (replication.ReignReport, bool) {
	return in.cfg.Node.Reigns(id)
}

// reignsCall asks a member for its lists of the reigns of some streams.
var reignsCall = rpc.Declare[[]replication.StreamID, []reignsAnswer]("engine/reigns", rpc.JSON, rpc.JSON)

// reignsAnswer is a replication.ReignReport as JSON, so do not rename its fields.
type reignsAnswer struct {
	Hosted  bool
	List    []byte
	LogTerm replication.Term
	Silence time.Duration
	Leased  bool
}

// askReigns passes a member's reports to note. It asks again for the streams of which the member has no replica: it may not
// have heard of a stream that has just been created.
func (in *Inspector) askReigns(
	ctx context.Context, n replication.NodeID, searches []*ReignSearch, note func(*ReignSearch, replication.ReignReport),
) {
	for delay := (backoff.Delay{Min: 2 * time.Millisecond, Max: 100 * time.Millisecond}); ; {
		answers, err := in.reignsAt(ctx, n, searches)
		if err != nil || len(answers) != len(searches) {
			return
		}
		var unknown []*ReignSearch
		for i, a := range answers {
			if a.Hosted {
				note(searches[i], replication.ReignReport{
					List: replication.Reigns(a.List), LogTerm: a.LogTerm, Silence: a.Silence, Leased: a.Leased,
				})
			} else {
				unknown = append(unknown, searches[i])
			}
		}
		if unknown == nil || !delay.Wait(ctx) {
			return
		}
		searches = unknown
	}
}

func (in *Inspector) reignsAt(ctx context.Context, n replication.NodeID, searches []*ReignSearch) ([]reignsAnswer, error) {
	ids := make([]replication.StreamID, len(searches))
	for i, s := range searches {
		ids[i] = s.Stream
	}
	if n == in.cfg.Self {
		return in.answerReigns(ctx, ids), nil
	}
	return reignsCall.Call(ctx, in.cfg.Peers, n, ids)
}

// answerReigns returns an answer for each stream, but for at most reignsAtOnce streams.
func (in *Inspector) answerReigns(_ context.Context, ids []replication.StreamID) (answers []reignsAnswer) {
	for _, id := range ids[:min(len(ids), reignsAtOnce)] {
		r, hosted := in.ReignsHere(id)
		answers = append(answers, reignsAnswer{Hosted: hosted, List: []byte(r.List), LogTerm: r.LogTerm, Silence: r.Silence, Leased: r.Leased})
	}
	return answers
}
