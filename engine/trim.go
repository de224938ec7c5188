package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// trimPause and trimTimeout pace the retries of a trim, for replicas that have yet to learn that the entries are
// committed.
const trimPause, trimTimeout = 5 * time.Millisecond, 2 * time.Second

// Trim deletes the entries below req.First, which must be committed. Once the trim is durable on a majority, Trim
// returns the lowest entry kept. Later reads on this node do not find the trimmed entries.
//
// If no majority answers at the start, no replica is trimmed. After KindUnknown, some replicas may be trimmed. Trim
// fails with KindInvalid if the stream was recovered after req.Config, because the ids that req.First refers to may
// belong to other entries now.
//
// Trim asks the members even if this node knows the entries to be gone, since it may know that from a single replica.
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
	if req.First <= 1 {
		return b.First, nil
	}
	if err := e.askBeforeTrim(ctx, req); err != nil {
		return 0, err
	}
	var local replication.EntryID
	replicas := func() (err error) {
		if local, err = e.trimReplicas(ctx, req); err == nil && local < req.First {
			err = e.explainShortTrim(ctx, req, local)
		}
		return err
	}
	if archive := e.Tiers.of(req.Stream); archive != nil {
		err = archive.Trim(ctx, req, replicas)
	} else {
		err = replicas()
	}
	if err != nil {
		return 0, err
	}
	archived, err := e.Tiers.resolve(ctx, req.Stream, local)
	return archived.First, err
}

// askBeforeTrim returns an error unless a majority of the members answers. A replica never undoes a trim. So a trim
// that reaches only a minority can take effect much later, when that minority returns:
//
//  1. B and C are down. A trim reaches only A, and fails. Then A goes down too.
//  2. B and C return with all entries. A consumer is created, whose hold keeps them.
//  3. A returns, and its trim spreads to B and C.
//
// Asking first makes this sequence rare, but it can still happen if the majority is lost right after it has answered.
// So a consumer's hold does not stop a trim that began before the hold. Stopping such a trim would need two phases in
// the replicas.
func (e *Engine) askBeforeTrim(ctx context.Context, req TrimRequest) error {
	for {
		config := e.newest(req.Stream, req.Config)
		answers := e.statuses(ctx, req.Stream, config, false, e.Patience.ForWrite(e.cfg.QuestionTimeout))
		switch {
		case isMajority(answers, config):
			return nil
		case ctx.Err() != nil || e.closing.Err() != nil:
			return e.ended(ctx, "trim", req.Stream)
		case e.newest(req.Stream, config).Number == config.Number: // otherwise the members have changed meanwhile
			return &Error{Op: "trim", Stream: req.Stream, Kind: KindNoQuorum, Detail: "The statement has trimmed no replica."}
		}
	}
}

// explainShortTrim returns the error for a trim that a majority has carried out only up to the entry given by the
// parameter kept.
func (e *Engine) explainShortTrim(ctx context.Context, req TrimRequest, kept replication.EntryID) error {
	base := req.First - 1
	scan := e.ReadWithin(ReadRequest{Stream: req.Stream, Config: req.Config, From: base, To: base}, Bounds{Commit: base})
	defer scan.Close()
	if !scan.Next(ctx) && KindOf(scan.Err()) == KindCorrupt {
		return &Error{Op: "trim", Stream: req.Stream, Kind: KindCorrupt, Entry: base, Err: scan.Err(),
			Detail: "A trim needs the checksum of the last entry that it removes.",
			Hint:   "Trim further, so that the first intact entry after the damage is removed too."}
	}
	return &Error{Op: "trim", Stream: req.Stream, Kind: KindUnknown,
		Detail: fmt.Sprintf("A majority of the replicas is trimmed only to entry %d so far, because some of them lack entries.", kept),
		Hint:   "Repeat the statement when walle.replicas shows no missing entries and no lag."}
}

// trimReplicas is like trimMajority, but also tells the stream's writer.
func (e *Engine) trimReplicas(ctx context.Context, req TrimRequest) (replication.EntryID, error) {
	first, err := e.trimMajority(ctx, req)
	if err == nil {
		req.First = min(req.First, first)
		e.tellWriter(req)
		e.Ends.awaitWriterTrimmed(ctx, req, first)
	}
	return first, err
}

// trimMajority deletes the entries below req.First from the members, and returns the lowest entry that a majority
// keeps.
func (e *Engine) trimMajority(ctx context.Context, req TrimRequest) (replication.EntryID, error) {
	first, err := e.trimOnce(ctx, req, false, e.Patience.ForWrite(e.cfg.QuestionTimeout))
	if err == nil && first == 0 {
		return 0, &Error{Op: "trim", Stream: req.Stream, Kind: KindUnknown, Err: errors.New("no majority of the members answers"),
			Detail: "No majority of the replicas has confirmed the trim.", Hint: "Repeat the statement. A trim can safely be repeated."}
	}
	// The members that answer first may lack the entries for a long time, as on a full disk. So the next tries wait
	// for the other members too. They wait only briefly at first, since a member may be down.
	within := backoff.Delay{Min: trimPause, Max: trimTimeout / 2}
	pause := backoff.Delay{Min: trimPause, Max: trimTimeout / 32}
	for end := time.Now().Add(e.Patience.ForWrite(trimTimeout)); err == nil && first < req.First && time.Now().Before(end); {
		pause.Wait(ctx)
		var now replication.EntryID
		now, err = e.trimOnce(ctx, req, true, within.Next())
		first = max(first, now)
	}
	return first, err
}

// tellWriter tells the stream's writer, if it is on this node, to pass the trim on to members that cannot be reached
// now. A majority must have the trim already: reads on this node believe the writer.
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
	e.rememberTrimmed(req.Stream, config, first) // the replica here may be the last to follow
	return first, nil
}
