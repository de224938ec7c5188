package catalog

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// Preparations writes the entries of prepared commits, and makes sure that each such commit ends. A commit is
// prepared if it has to put something into the catalog before the entry that publishes it: see state/prepared.go.
// Preparations is safe for concurrent use.
//
// A prepared commit that is no longer running is an orphan, and has to be abandoned. The commit's own node recognizes
// an orphan because it is missing from the list of running commits. That covers an error, a cancel, a restart, and an
// entry that arrives after its commit has given up. The other nodes assume that a commit is an orphan when its node
// does not answer. If they are wrong, nothing is published, and the commit is retried or fails.
type Preparations struct {
	catalog *Catalog
	running sync.Map // the state.CommitID of each Preparation that has not ended
}

const (
	// orphanAfter is how long a commit's node may be silent before other nodes abandon the commit. It also limits
	// each attempt to abandon a commit.
	orphanAfter = 3 * time.Second
	// orphanPoll is the pause between two checks of the prepared commits, while there are any.
	orphanPoll = 500 * time.Millisecond
)

// Preparation is one attempt of a commit on this node. One goroutine owns it, and has to call End.
type Preparation struct {
	all    *Preparations
	commit state.CommitID // 0 before Prepare
}

// Begin returns a Preparation that has written nothing yet.
func (ps *Preparations) Begin() *Preparation { return &Preparation{all: ps} }

// Commit returns the id to put into the entry that publishes the commit. It is 0 if nothing was prepared.
func (p *Preparation) Commit() state.CommitID { return p.commit }

// Prepare creates the commit's new tables without names, so that they are invisible, and returns them in the order
// given. It also marks the existing streams that the commit will change (see state.Mark). If one of those
// streams has been redefined, the error is an *OvertakenError.
func (p *Preparation) Prepare(ctx context.Context, tables []state.StreamCreated, marks []state.Marking) (nameless []state.Desc, _ error) {
	c := p.all.catalog
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if len(tables) > 0 {
		if err := c.Statements.awaitRemaining(ctx); err != nil {
			return nil, err
		}
	}
	p.commit = state.CommitID(max(c.cfg.Random(), 1))
	p.all.running.Store(p.commit, true)
	entry := &state.CommitPrepared{Commit: p.commit, Node: c.cfg.Self.ID, Tables: tables, Marks: marks}
	if err := c.checkSize(entry); err != nil {
		return nil, err
	}
	out, err := p.propose(ctx, entry)
	for _, table := range out.Tables {
		nameless = append(nameless, table.Desc)
	}
	return nameless, err
}

// EnforceTrial proposes a state.TrialEnforced for the commit.
func (p *Preparation) EnforceTrial(ctx context.Context) error {
	_, err := p.propose(ctx, &state.TrialEnforced{Commit: p.commit})
	return err
}

// propose proposes a step of the commit. It never reports an unknown outcome, because the commit is abandoned after
// any error.
func (p *Preparation) propose(ctx context.Context, ch state.Change) (state.Outcome, error) {
	c := p.all.catalog
	out, err := c.Propose(ctx, "change", ch)
	switch {
	case errors.As(out.Err, new(*state.ConflictError)):
		return out, &OvertakenError{out.Err}
	case engine.KindOf(err) != engine.KindUnknown:
		return out, err
	case ctx.Err() != nil && !errors.Is(context.Cause(ctx), errTimeout):
		return out, c.ended(ctx, "change")
	}
	told := &engine.Error{Op: "change", Stream: replication.SystemStream, Kind: engine.KindNoQuorum}
	if errors.Is(err, ErrPending) {
		told.Detail = "The stream is independent, and too few of its members can be reached. Nothing was changed."
		told.Hint = "Look at walle.replicas, and try again."
	}
	return out, told
}

// IsAbandoned reports whether this node knows that the prepared commit has been abandoned. The result is meaningful
// only if the caller has not published the commit.
func (p *Preparation) IsAbandoned() bool {
	return p.commit != 0 && !p.all.catalog.Snapshot().IsPrepared(p.commit)
}

// End abandons the commit unless it has been published. End makes one attempt itself, so that the session's next
// statement need not wait. If that attempt fails, abandonOrphans finishes the job.
func (p *Preparation) End(ctx context.Context) {
	if p.commit != 0 && !p.IsAbandoned() {
		_ = p.all.Abandon(context.WithoutCancel(ctx), p.commit)
	}
	p.all.running.Delete(p.commit)
}

// Abandon tries once to abandon a prepared commit, which may belong to another node.
//
// It asks for a fresh catalog first. Otherwise a node without a majority could leave the entry in its own replica of
// the system stream. A recovery from that replica would then drop tables that the majority has published.
func (ps *Preparations) Abandon(ctx context.Context, commit state.CommitID) error {
	c := ps.catalog
	ctx, cancel := c.cfg.Engine.Patience.WithTimeoutCause(ctx, orphanAfter, errTimeout)
	defer cancel()
	s, err := c.Refresh(ctx)
	if err != nil || !s.IsPrepared(commit) {
		return err
	}
	if out, err := c.Propose(ctx, "change", &state.CommitAbandoned{Commit: commit}); out.Err == nil {
		return err
	}
	return nil // the commit had already ended
}

// LockWait begins a wait for another session. The context that it returns ends if the client's lock_timeout passes.
type LockWait func(context.Context) (_ context.Context, end func())

// RetryMarked calls try. As long as try fails because another commit has marked a stream, RetryMarked waits for that
// commit to end, and calls try again. begin limits each wait, and may be nil.
//
// try has to repeat its look-ups and its checks of privileges, and not only propose the same change again. A wait can
// last for a whole validation, and the other commit may rename an index, or give the table to another owner.
func (ps *Preparations) RetryMarked(ctx context.Context, begin LockWait, try func() error) error {
	for {
		err := try()
		marked, ok := errors.AsType[*state.MarkedError](err)
		if !ok {
			return err
		}
		limit, end := context.Background(), func() {} // not derived from ctx, because progress must not restart the limit
		if begin != nil {
			limit, end = begin(limit)
		}
		// A validation may take long, so the wait counts as progress for as long as the catalog answers.
		err = ps.awaitUnmarked(ctx, limit, marked.Stream, func() { progress.Report(ctx) })
		end()
		if err != nil {
			return err
		}
	}
}

// awaitUnmarked waits until no commit has marked a stream. It calls answered whenever an entry of the catalog arrives or
// a refresh succeeds. If limit ends first, the error is its cause.
func (ps *Preparations) awaitUnmarked(ctx, limit context.Context, id replication.StreamID, answered func()) error {
	c := ps.catalog
	for {
		replaced := c.Watch()
		if d, _ := c.Snapshot().StreamByID(id); !d.Mark.IsSet() {
			return nil
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return c.ended(ctx, "change")
		case <-limit.Done():
			return context.Cause(limit)
		case <-time.After(orphanPoll): // this node may not hear from the writer of the system stream
			if _, err := c.Refresh(ctx); err != nil {
				return err
			}
		}
		answered()
	}
}

// abandonOrphans abandons the prepared commits that are no longer running, until ctx ends.
func (ps *Preparations) abandonOrphans(ctx context.Context) {
	c := ps.catalog
	if c.awaitCaughtUp(ctx) != nil {
		return
	}
	heard := make(map[state.CommitID]time.Time) // when the node of each commit last answered, or the commit was first seen
	for ctx.Err() == nil {
		replaced := c.Watch()
		if len(c.Snapshot().Preparations()) == 0 {
			select {
			case <-replaced:
			case <-ctx.Done():
			}
			continue
		}
		heard = ps.review(ctx, heard)
		select {
		case <-time.After(orphanPoll):
		case <-ctx.Done():
		}
	}
}

// review checks each prepared commit once. The map heard records when the node of each commit last answered, and
// review returns the updated map.
func (ps *Preparations) review(ctx context.Context, heard map[state.CommitID]time.Time) map[state.CommitID]time.Time {
	c := ps.catalog
	list := c.Snapshot().Preparations()
	times := make([]time.Time, len(list))
	var reviewing sync.WaitGroup
	for i, p := range list {
		reviewing.Go(func() {
			var isOrphan bool
			times[i], isOrphan = ps.examine(ctx, p, heard[p.Commit])
			if isOrphan {
				c.cfg.Logger.Debug("a prepared commit does not run any more, and is abandoned", "its_node", p.Node)
				_ = ps.Abandon(ctx, p.Commit) // the next review tries again
			}
		})
	}
	reviewing.Wait()
	next := make(map[state.CommitID]time.Time)
	for i, p := range list {
		next[p.Commit] = times[i]
	}
	return next
}

// examine decides whether a commit is an orphan. It asks the commit's node, through other nodes if necessary. The
// parameter last is when that node last answered, or zero for a commit that is seen for the first time. The result
// heard is the value to pass as last in the next call.
func (ps *Preparations) examine(ctx context.Context, p state.Preparation, last time.Time) (heard time.Time, isOrphan bool) {
	c := ps.catalog
	if p.Node == c.cfg.Self.ID {
		_, runs := ps.running.Load(p.Commit)
		return last, !runs
	}
	if last.IsZero() {
		return time.Now(), false
	}
	ctx, cancel := c.cfg.Engine.Patience.WithTimeout(ctx, orphanAfter)
	defer cancel()
	fresh, err := c.Refresh(ctx) // if Refresh fails, this node may be the one that is cut off
	if err != nil || c.Statements.hasHeard(ctx, p.Node, fresh.Version()) {
		return time.Now(), false
	}
	return last, time.Since(last) > c.cfg.Engine.Patience.For(orphanAfter)
}
