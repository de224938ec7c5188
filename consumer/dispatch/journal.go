package dispatch

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// journal makes the entries of a consumer's log for one dispatcher. Its first one is a snapshot.
type journal struct {
	seat          sequencer.Seat
	snapshotAfter int
	last          state.Ack           // what the log says of the consumer
	snapshot      replication.EntryID // the latest one; 0 before the first
	untilSnapshot int                 // bytes of records
	trimDue       bool
	snapshotDue   bool          // even if nothing has changed
	clock         time.Duration // of the queue, at this dispatcher's last record
	blank         bool          // the log has no record since the consumer's start
	owed          bool          // the last round has put a record off
}

func newJournal(seat sequencer.Seat, p state.Progress, q *queue.Queue, snapshotAfter int) journal {
	j := journal{seat: seat, snapshotAfter: snapshotAfter, last: p.Ack, blank: p.AckedAt.IsZero()}
	if j.blank {
		j.last.Backlog = q.Backlog()
	}
	return j
}

// totalsInterval is how often a dispatcher without calls records that the cursor has passed entries which are filtered
// out or scheduled. Otherwise each append to the stream would cause one to the log.
const totalsInterval = 250 * time.Millisecond

// clockInterval is how often the clock is recorded while entries are delayed. The next dispatcher goes on from there.
const clockInterval = time.Minute

// record returns the next entry of the log, or nil if none is needed. called says whether the round has calls.
func (j *journal) record(q *queue.Queue, called bool) []byte {
	now := j.last
	now.Entry, now.Backlog = q.Position(), q.Backlog()
	now.FinishedAt = j.last.FinishedAt
	if q.Finished() {
		now.FinishedAt = max(now.FinishedAt, uint64(q.Now.Wall))
	}
	clockDue := now.Delayed > 0 && q.Now.Clock-j.clock >= clockInterval
	changed := now != j.last && !(j.blank && q.Flow.Paused == state.On) // a restore has yet to load its state
	j.owed = changed && !q.Decided() && !called && q.Now.Clock-j.clock < totalsInterval
	if j.owed || !q.Decided() && !changed && !clockDue && !j.snapshotDue {
		return nil
	}
	if now.Extended != j.last.Extended || j.snapshotDue {
		j.untilSnapshot, j.snapshotDue = 0, false
	}
	j.last, j.clock, j.blank = now, q.Now.Clock, false
	changes := q.Record(j.untilSnapshot <= 0)
	if j.untilSnapshot <= 0 {
		j.snapshot, j.untilSnapshot, j.trimDue = j.seat.Claim.Next(), max(j.snapshotAfter, len(changes)), true
	} else {
		j.untilSnapshot -= len(changes)
	}
	return state.Dispatch{Ack: now, Snapshot: j.snapshot, LogRecovered: j.seat.Log.Config.Recovered, Changes: changes}.Encode()
}

const (
	// trimTimeout is how long a round waits for a trim of the log.
	trimTimeout = 250 * time.Millisecond
	// trimMargin is how many entries stay before a snapshot, so that a replica that is a little behind keeps a position.
	trimMargin = 16
)

// trim removes what precedes a snapshot that has just been committed.
func (j *journal) trim(ctx context.Context, log state.Desc) {
	first := j.snapshot
	if !log.Backfill.Open { // after a recovery, its members may wait for entries that none has
		first -= min(first, trimMargin)
	}
	if !j.trimDue || first <= 1 {
		return
	}
	j.trimDue = false
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	_, _ = j.seat.Engine.Trim(ctx, engine.TrimRequest{Stream: log.ID, Config: log.Config, First: first}) // or the next one
}

// fold returns the queue of a consumer whose log ends with entry last, which says p.
func fold(
	ctx context.Context, e *engine.Engine, p state.Progress, last replication.EntryID, limits queue.Limits,
) (*queue.Queue, error) {
	q := queue.New(*p.Log.Consumer.Workers, p.Entry, limits)
	if p.AckedAt.IsZero() { // the log is empty, or from before a restart
		return q, nil
	}
	q.Now.Wall = p.AckedAt.UnixMicro()
	var head state.Dispatch
	req := engine.ReadRequest{Stream: p.Log.ID, Config: p.Log.Config, From: last, To: last}
	if err := readRecords(ctx, e, req, func(r state.Dispatch) error { head = r; return nil }); err != nil {
		return nil, err
	}
	req.From = head.Snapshot
	err := readRecords(ctx, e, req, func(r state.Dispatch) error {
		req.From++
		return q.Fold(r.Changes, r.Extended)
	})
	if err != nil && (head.LogRecovered == p.Log.Config.Recovered || ctx.Err() != nil) {
		return nil, err
	}
	if err != nil {
		// The survivors of the log lack entry req.From. The queue is as it was before, and the later records that
		// can be read still tell which entries are done.
		req.From, req.Descending = req.From+1, true
		_ = readRecords(ctx, e, req, func(r state.Dispatch) error { return q.Salvage(r.Changes, r.Extended) })
		q.Advance(p.Entry)
	}
	q.Resume(p.Stream.Surviving(state.Position{Entry: math.MaxInt64, Recovered: head.Recovered}))
	return q, nil
}

// readRecords passes the committed entries req.From..To of a consumer's log to visit.
func readRecords(ctx context.Context, e *engine.Engine, req engine.ReadRequest, visit func(state.Dispatch) error) error {
	scan := e.ReadWithin(req, engine.Bounds{Commit: req.To})
	defer scan.Close()
	for scan.Next(ctx) {
		progress.Report(ctx)
		r, err := state.DecodeDispatch(scan.Entry().Data)
		if err = cmp.Or(err, visit(r)); err != nil {
			return &engine.Error{Op: "read", Stream: req.Stream, Kind: engine.KindCorrupt, Entry: scan.Entry().ID, Err: err}
		}
	}
	return scan.Err()
}

// Inspect returns the queue of a consumer with all that was answered before the call. It needs no dispatcher.
func (s *Service) Inspect(ctx context.Context, log state.Desc) (*queue.Queue, error) {
	log, err := s.Catalog.AwaitRecovered(ctx, log)
	if err != nil {
		return nil, log.Ref().Named(err)
	}
	for tried := replication.EntryID(0); ; {
		last, err := s.Engine.ReadPoint(ctx, log.ID, log.Config)
		if err != nil {
			return nil, log.Ref().Named(err)
		}
		var q *queue.Queue
		p, err := s.Catalog.ProgressAt(ctx, log, last)
		if err == nil {
			q, err = fold(ctx, s.Engine, p, last, queue.DefaultLimits())
		}
		if engine.KindOf(err) != engine.KindTrimmed || last == tried { // otherwise there is a newer snapshot
			return q, log.Ref().Named(err)
		}
		tried = last
	}
}
