package node

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// ClaimRequest holds the settings of a claim.
type ClaimRequest struct {
	Stream replication.StreamID
	Config replication.Configuration
	Mode   replication.ClaimMode
	Lease  time.Duration
	Holder replication.Holder // describes the claimant
	Place  *Place             // may be nil
	// Listing describes the claim for the list of the stream's writers (see replication.Reign). If it is nil, the
	// claim is not listed.
	Listing *replication.Listing
	// A Quiet claim sends no heartbeats: only appends and Renew keep the lease.
	Quiet bool
	// Shared says that the appends come from many sessions.
	Shared bool
	// Begun, if set, is called with the identity of the claim before any replica hears of it.
	Begun func(replication.ClaimID)
	// Elected, if set, is called when a majority has promised the stream to this claim. The claim may still fail, or
	// need another term, for which Elected is called again. Elected must not block.
	Elected func()
	// Newest, if set, replaces Config when the claim starts. The shard's owner calls it, so no change of the members
	// is missed: either Newest returns the change, or Node.Configure finds the claim. Newest must not block.
	Newest func() replication.Configuration
}

// ClaimError says why a claim has failed or was lost.
type ClaimError struct {
	Cause     replication.Cause   // CauseHeld, CauseFenced, CauseNoQuorum, CauseStale or CauseRole
	Reason    replication.Reason  // as given by the replica, 0 if none gave one
	Holder    replication.Holder  // the claim that holds the stream, if it is known
	Remaining time.Duration       // the rest of the holder's lease
	Term      replication.Term    // the holder's term; 0 if it is not known to have won one
	Claim     replication.ClaimID // the holder's claim, which names its node
}

func (e *ClaimError) Error() string {
	if e.Holder == "" {
		return fmt.Sprintf("claim failed: %v", e.Cause)
	}
	return fmt.Sprintf("claim failed: %v by term %d of %s, whose lease has %v left", e.Cause, e.Term, e.Holder, e.Remaining)
}

// claimError returns the error for a claim that ended with the given cause. r is the last refusal, and term is the
// term of the claim that r names.
func claimError(cause replication.Cause, r replication.Refused, term replication.Term) *ClaimError {
	return &ClaimError{
		Cause:     cause,
		Reason:    r.Reason,
		Holder:    r.Holder,
		Remaining: r.Remaining,
		Term:      term,
		Claim:     r.Claim,
	}
}

// refusedCause is the cause of a failed claim whose last refusal was r.
func refusedCause(r replication.Refused) replication.Cause {
	switch r.Reason {
	case replication.RefusedTerm:
		return replication.CauseFenced
	case replication.RefusedLease:
		return replication.CauseHeld
	case replication.RefusedStale:
		return replication.CauseStale
	case replication.RefusedRole:
		return replication.CauseRole
	}
	return replication.CauseNoQuorum
}

// Claim makes the caller the writer of a stream, and returns once the writer serves. If the claim fails, the error is
// a *ClaimError. If ctx ends first, the claim is released, and the error is the context's cause. An attempt is
// dropped instead of released, because a release would also end the lease of an earlier attempt, on which the program
// may still rely.
//
// For as long as the claim lasts, ctx gets a report of progress whenever its entries move on a slow link, and
// while slow nodes store its term.
func (n *Node) Claim(ctx context.Context, req ClaimRequest) (*Writer, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	s := n.shardOf(req.Stream)
	w := &Writer{
		shard:   s,
		stream:  req.Stream,
		id:      n.NewClaimID(),
		ready:   make(chan struct{}),
		elected: req.Elected,
		place:   req.Place,
		moved:   func() { progress.Report(ctx) },
		lease:   req.Lease,
		shared:  req.Shared,
	}
	w.slot.writer = w
	w.held, w.lose = context.WithCancel(context.Background())
	if req.Begun != nil {
		req.Begun(w.id)
	}
	if !s.inbox.putCall(func() { s.startWriter(w, req) }) {
		return nil, n.stopCause()
	}
	select {
	case <-w.ready:
	case <-s.stopped:
		return nil, n.stopCause()
	case <-ctx.Done():
		end := commandRelease
		if !req.Holder.Attempt().IsZero() {
			end = commandDrop
		}
		s.inbox.putCommand(command{writer: w, kind: end})
		return nil, context.Cause(ctx)
	}
	if err := w.Err(); err != nil {
		return nil, err
	}
	return w, nil
}

// startWriter begins the claim. Only the owner calls it.
func (s *shard) startWriter(w *Writer, req ClaimRequest) {
	if req.Newest != nil {
		req.Config = req.Newest()
	}
	w.machine = *replication.NewWriter(replication.WriterConfig{
		Self:   s.node.config.Self,
		Stream: req.Stream,
		Config: req.Config,
		Claim:  w.id,
		Holder: req.Holder,
		Mode:   req.Mode,
		Lease:  req.Lease,
		Ticket: req.Place.ticket(),
		Quiet:  req.Quiet,
		Turn:   uint8(req.Stream),
		Limits: s.node.config.Writers,

		Listing: req.Listing,
	})
	s.writers[w.id] = w
	s.claiming[w.stream] = append(s.claiming[w.stream], w)
	s.node.work.claimBegan(w, s.now)
	s.touch(&w.slot)
}
