package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// Trim tries again for replicas that have yet to learn that the entries to trim are committed.
const trimPause, trimTimeout = 5 * time.Millisecond, 2 * time.Second

// Trim deletes the entries below req.First, as far as they are committed. It returns the
// lowest entry kept, once the trim is durable on a majority. Later reads on this node do not
// find the trimmed entries. It fails with KindInvalid if the stream was recovered after req.Config: req.First was
// chosen in a log whose ids may belong to other entries now.
func (e *Engine) Trim(ctx context.Context, req TrimRequest) (replication.EntryID, error) {
	b, err := e.Bounds(ctx, req.Stream, req.Config)
	if err == nil && req.First > b.Commit+1 { // this node may not know the latest commit yet
		b.Commit, err = e.ReadPoint(ctx, req.Stream, req.Config)
	}
	if err != nil {
		return 0, err
	}
	if req.First > b.Commit+1 {
		return 0, &Error{Op: "trim", Stream: req.Stream, Kind: KindInvalid, Tail: b.Commit,
			Detail: fmt.Sprintf("The last committed entry is %d.", b.Commit)}
	}
	if req.First <= b.First && !e.keepsBelow(req.Stream, req.First) {
		e.Ends.awaitWriterTrimmed(ctx, req, req.First) // the same trim of another session may still be waiting
		return b.First, nil
	}
	archive := e.Tiers.of(req.Stream)
	if archive == nil {
		return e.trimReplicas(ctx, req)
	}
	var local replication.EntryID
	err = archive.Trim(ctx, req, func() (err error) {
		local, err = e.trimReplicas(ctx, req)
		return err
	})
	if err != nil {
		return 0, err
	}
	archived, err := archive.Resolve(ctx, req.Stream, local)
	return archived.First, err
}

// trimReplicas deletes the entries below req.First from the members, and returns the lowest that a majority keeps.
func (e *Engine) trimReplicas(ctx context.Context, req TrimRequest) (replication.EntryID, error) {
	e.tellWriter(req)
	first, err := e.trimOnce(ctx, req, false, e.Patience.ForWrite(e.cfg.QuestionTimeout))
	if err == nil && first == 0 {
		return 0, &Error{Op: "trim", Stream: req.Stream, Kind: KindUnknown, Err: errors.New("no majority of the members answers"),
			Hint: "Repeat the statement. A trim can safely be repeated."}
	}
	// The first to answer may lack the entries for long, as on a full disk. So the next tries wait for the others too, but
	// only briefly at first: one may be down.
	within := backoff.Delay{Min: trimPause, Max: trimTimeout / 2}
	for end := time.Now().Add(trimTimeout); err == nil && first < req.First && time.Now().Before(end); {
		backoff.Sleep(ctx, trimPause)
		var now replication.EntryID
		now, err = e.trimOnce(ctx, req, true, within.Next())
		first = max(first, now)
	}
	if err == nil {
		e.Ends.awaitWriterTrimmed(ctx, req, first)
	}
	return first, err
}

// keepsBelow reports whether the replica on this node still has entries below first. It may have missed a trim.
func (e *Engine) keepsBelow(id replication.StreamID, first replication.EntryID) bool {
	p, hosted := e.node.Progress(id)
	return hosted && p.First() < first
}

// tellWriter tells the stream's writer, if it is on this node, to pass the trim on to
// members that cannot be reached now.
func (e *Engine) tellWriter(req TrimRequest) {
	e.mu.Lock()
	c := e.claims[req.Stream]
	e.mu.Unlock()
	if c != nil && e.Recovered(req.Stream) <= req.Config.Recovered {
		c.writer.TrimTo(req.First)
	}
}

// trimOnce tries once, and returns the lowest entry that a majority keeps; 0 if no majority answers in time.
func (e *Engine) trimOnce(ctx context.Context, req TrimRequest, all bool, within time.Duration) (replication.EntryID, error) {
	config := e.newest(req.Stream, req.Config)
	if config.Recovered > req.Config.Recovered {
		return 0, &Error{Op: "trim", Stream: req.Stream, Kind: KindInvalid,
			Detail: "The stream was recovered while the statement ran, so its ids may belong to other entries now.",
			Hint:   "Repeat the statement to trim the recovered stream."}
	}
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	defer context.AfterFunc(e.closing, cancel)()
	answers := e.node.Ask(limited, req.Stream, config, replication.Trim{First: req.First}, all)
	if ctx.Err() != nil || e.closing.Err() != nil {
		return 0, e.ended(ctx, "trim", req.Stream)
	}
	first := replication.Reached(config, func(n replication.NodeID) (replication.EntryID, bool) {
		t, ok := answers[n].Msg.(replication.Trimmed)
		return t.First, ok
	})
	e.remember(req.Stream, config, Bounds{First: first}) // the replica here may be the last to follow
	return first, nil
}
