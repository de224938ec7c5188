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

// journal builds the records that one dispatcher appends to the consumer's log. Its first record is a snapshot.
type journal struct {
	seat          sequencer.Seat
	snapshotAfter int
	last          state.Ack           // the summary in the log's last record
	snapshot      replication.EntryID // the id of the latest snapshot; 0 before the first
	untilSnapshot int                 // bytes of records left until the next snapshot
	trimDue       bool
	snapshotDue   bool          // write a snapshot even if nothing has changed
	clock         time.Duration // the queue's clock at this dispatcher's last record
	blank         bool          // the log has no record since the consumer's start
	owed          bool          // the last round deferred its record; see totalsInterval
}

func newJournal(seat sequencer.Seat, p state.Progress, q *queue.Queue, snapshotAfter int) journal {
	j := journal{seat: seat, snapshotAfter: snapshotAfter, last: p.Ack, blank: p.AckedAt.IsZero()}
	if j.blank {
		j.last.Backlog = q.Backlog()
	}
	return j
}

// totalsInterval limits how often an idle dispatcher records that the cursor has passed filtered or scheduled entries.
// Without this limit, each append to the stream would cause an append to the consumer's log.
const totalsInterval = 250 * time.Millisecond

// clockInterval is how often the clock is recorded while entries are delayed. The next dispatcher resumes the delays
// from that clock.
const clockInterval = time.Minute

// record returns the next entry of the log, or nil if none is needed. The argument called is true if the round has
// answered any calls.
func (j *journal) record(q *queue.Queue, called bool) []byte {
	now := j.last
	now.Entry, now.Backlog = q.Position(), q.Backlog()
	now.FinishedAt = j.last.FinishedAt
	if q.Finished() {
		now.FinishedAt = max(now.FinishedAt, uint64(q.Now.Wall))
	}
	clockDue := now.Delayed > 0 && q.Now.Clock-j.clock >= clockInterval
	// Write no first record for a paused consumer just because its totals have changed. A restore may be about to load
	// its state, and Load accepts only a consumer without records.
	changed := now != j.last && !(j.blank && q.Flow.Paused == state.On)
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
	// trimMargin is how many records are kept before a snapshot, so that a slightly lagging replica still has a record
	// from which to read the consumer's position.
	trimMargin = 16
)

// trim removes what precedes a snapshot that has just been committed.
func (j *journal) trim(ctx context.Context, log state.Desc) {
	first := j.snapshot
	// Keep no margin while the log's members are still copying missing records (a backfill). After a recovery they may
	// be waiting for records that no replica has, and trimming those records ends the wait.
	if !log.Backfill.Open {
		first -= min(first, trimMargin)
	}
	if !j.trimDue || first <= 1 {
		return
	}
	j.trimDue = false
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	// If this trim fails, the next one removes these records too.
	_, _ = j.seat.Engine.Trim(ctx, engine.TrimRequest{Stream: log.ID, Config: log.Config, First: first})
}

// fold rebuilds a consumer's queue by replaying its log, from the latest snapshot up to the given last entry. The
// parameter p is the progress that is stored in that entry.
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
		// The log was recovered, and its surviving replicas lack entry req.From. The queue holds the state before that
		// record. The later records that are readable still tell which entries are done.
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

// Inspect folds a consumer's log and returns the queue. The result includes every decision that was answered before
// the call. Inspect needs no dispatcher.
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
		// Retry only if a newer snapshot has let the log be trimmed meanwhile.
		if engine.KindOf(err) != engine.KindTrimmed || last == tried {
			return q, log.Ref().Named(err)
		}
		tried = last
	}
}
