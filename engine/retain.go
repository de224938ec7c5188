package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Limits works out where a stream has to be trimmed to meet its limits of age and size. It deletes nothing itself.
type Limits struct{ engine *Engine }

// RetainRequest says how much of a stream to keep.
type RetainRequest struct {
	Stream replication.StreamID
	Config replication.Configuration
	Age    time.Duration // the maximum time since an entry was appended; 0 is no limit
	Bytes  int64         // the maximum disk space of the entries on one replica; 0 is no limit
	Exact  bool          // allow no slack
}

// FirstRetained returns the first entry of a stream that is within the limits, or 0 if there is nothing to trim.
// Groups are kept or trimmed as a whole, and the last group is never trimmed for its size. If this node's replica
// exceeds a limit, FirstRetained asks the other members, and trims no further than a majority of them would.
func (l Limits) FirstRetained(ctx context.Context, req RetainRequest) (replication.EntryID, error) {
	p, hosted := l.engine.node.Progress(req.Stream)
	if !hosted {
		return 0, nil
	}
	known, _ := l.engine.Known(req.Stream) // the replica here may not have carried out the last trim yet
	all := ReadRequest{Stream: req.Stream, Config: l.engine.newest(req.Stream, req.Config), From: known.First, To: p.Commit()}
	if all.From > all.To {
		return 0, nil
	}
	first, err := l.firstWithin(ctx, all, req)
	if err != nil {
		return 0, err
	}
	young, err := l.firstYoung(ctx, all, req)
	if first = max(first, young); err != nil || first == all.From {
		return 0, err
	}
	return first, nil
}

// maxAgeSlack keeps a retention of a year from acting days late.
const maxAgeSlack = 10 * time.Minute

// withSlack returns the limits that a stream has to exceed before it is trimmed back to those of r. They are 1% higher,
// so that a stream with a steady flow is not trimmed all the time.
func (r RetainRequest) withSlack() RetainRequest {
	if !r.Exact {
		r.Age += min(r.Age/100, maxAgeSlack)
		r.Bytes += r.Bytes / 100
	}
	return r
}

// measured is a storage that can find entries by the space that they take.
type measured interface {
	SeekSize(stream replication.StreamID, from, to replication.EntryID, bytes uint64) (replication.EntryID, error)
}

// firstWithin returns the start of the longest suffix of the requested entries that fits into req.Bytes, moved back to
// the start of its group. Sizes are estimates and differ between disks, so the result is no higher than what a
// majority of the members reports.
func (l Limits) firstWithin(ctx context.Context, all ReadRequest, req RetainRequest) (replication.EntryID, error) {
	if req.Bytes == 0 {
		return all.From, nil
	}
	first, err := l.FirstWithinHere(all.Stream, all.To, uint64(req.withSlack().Bytes))
	if err != nil || first <= all.From {
		return all.From, err
	}
	request := withinRequest{Stream: all.Stream, Commit: all.To, Bytes: uint64(req.Bytes)}
	first = min(all.To, agreed(ctx, l.engine, all.Config, withinCall, l.serveWithin, request))
	return l.FirstOfGroup(ctx, all, first)
}

// FirstOfGroup returns the first entry of the group that contains the entry first, but at least all.From.
func (l Limits) FirstOfGroup(ctx context.Context, all ReadRequest, first replication.EntryID) (replication.EntryID, error) {
	if first <= all.From {
		return all.From, nil
	}
	all.To, all.Descending = first-1, true
	scan, err := l.engine.Read(ctx, all)
	if err != nil {
		return 0, err
	}
	defer scan.Close()
	for scan.Next(ctx) && !scan.Entry().GroupEnd {
		first = scan.Entry().ID
	}
	if errors.Is(scan.Err(), ErrAbandoned) {
		return first, nil
	}
	return first, scan.Err()
}

// withinCall asks a member for the result of FirstWithinHere.
var withinCall = rpc.Declare[withinRequest, replication.EntryID]("engine/within", rpc.Fixed, rpc.Word)

type withinRequest struct {
	Stream replication.StreamID
	Commit replication.EntryID
	Bytes  uint64
}

func (l Limits) serveWithin(_ context.Context, req withinRequest) (replication.EntryID, error) {
	return l.FirstWithinHere(req.Stream, req.Commit, req.Bytes)
}

// FirstWithinHere returns the start of the longest suffix of this node's replica that fits into bytes. It returns 0
// if the whole replica fits, or if it cannot tell. A replica with gaps can tell only if the result lies above them.
// Entries above commit do not count, because the next writer may drop them.
func (l Limits) FirstWithinHere(
	id replication.StreamID, commit replication.EntryID, bytes uint64,
) (replication.EntryID, error) {
	storage, ok := l.engine.cfg.Storage.(measured)
	p, hosted := l.engine.node.Progress(id)
	if !ok || !hosted {
		return 0, nil
	}
	to, gaps, from := min(p.Flush(), commit), p.Gaps(), p.First() // the news of that commit may not be here yet
	if len(gaps) > 0 {
		from = gaps[len(gaps)-1].Hi + 1
	}
	first, err := storage.SeekSize(id, from, max(from, to), bytes)
	if err != nil || first == from {
		// Everything here fits; earlier entries may be archived, and their size is unknown.
		return 0, err
	}
	return first, nil
}

// firstYoung returns the first entry in the range all.From..all.To that is not older than req.Age. If there is none,
// it returns the id that follows the range. The entries of a group have the same age.
func (l Limits) firstYoung(ctx context.Context, all ReadRequest, req RetainRequest) (replication.EntryID, error) {
	if req.Age == 0 {
		return all.From, nil
	}
	// Most streams have nothing to trim, and need not ask for the time. If the first entry cannot be read, a later one
	// may still show that it is old.
	oldest := all
	oldest.To = all.From
	young, err := l.engine.FirstSince(ctx, oldest, l.engine.cfg.Clock.Wall()-req.withSlack().Age.Microseconds())
	if err == nil && young == all.From {
		return all.From, nil
	}
	if err != nil && KindOf(err) != KindCorrupt {
		return 0, err
	}
	if l.ExpiryTime(ctx).IsZero() {
		return all.From, nil
	}
	cutoff, err := l.agreedCutoff(ctx, all.Config, req.Age)
	if err != nil {
		return 0, err
	}
	young, err = l.engine.FirstSince(ctx, all, min(cutoff, l.OldBefore(ctx, req.Age).UnixMicro()))
	if lost, ok := errors.AsType[*Error](err); ok && errors.Is(err, ErrAbandoned) {
		// A lost range is trimmed once all of it is old.
		return lost.Entry, nil
	}
	return young, err
}

// serveWall answers status.WallCall.
func (l Limits) serveWall(_ context.Context, req status.WallRequest) (replication.Time, error) {
	wall := l.engine.cfg.Clock.Wall()
	if age := req.AgeMicros; age != nil {
		wall = l.spare(wall-*age) + *age
	}
	return replication.Time(wall), nil
}

// agreedCutoff returns the timestamp before which entries have reached the given age, according to a majority of the
// members. So a single member cannot make entries expire, whether its clock is wrong or it was down while the entries
// were backdated.
func (l Limits) agreedCutoff(ctx context.Context, config replication.Configuration, age time.Duration) (int64, error) {
	request := status.WallRequest{AgeMicros: new(age.Microseconds())}
	wall := agreed(ctx, l.engine, config, status.WallCall, l.serveWall, request)
	if wall == 0 {
		return 0, &Error{Op: "trim", Kind: KindNoQuorum, Err: errors.New("a majority of the members does not tell the time")}
	}
	return int64(wall) - age.Microseconds(), nil
}

// agreed calls a method that returns a number on all members. It returns the highest number that a majority has
// reached, or 0 if no majority answers. While the members change, it needs both majorities. For this node, it calls
// the local function that is passed as the parameter here.
func agreed[Request any, T replication.EntryID | replication.Time](
	ctx context.Context, e *Engine, config replication.Configuration,
	method rpc.Method[Request, T], here func(context.Context, Request) (T, error), request Request,
) T {
	ctx, cancel := context.WithTimeout(ctx, e.Patience.question())
	defer cancel()
	nodes := config.Nodes()
	numbers := make([]T, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			if n != e.cfg.Self {
				numbers[i], _ = method.Call(ctx, e.cfg.Peers, n, request)
			} else if answer, err := here(ctx, request); err == nil {
				numbers[i] = answer
			}
		})
	}
	asking.Wait()
	return replication.Reached(config, func(n replication.NodeID) (T, bool) {
		number := numbers[slices.Index(nodes, n)]
		return number, number != 0
	})
}
