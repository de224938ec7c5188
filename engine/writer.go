package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Writer describes the writer of a stream.
type Writer struct {
	Term      replication.Term // a term that it has won, never one that it only tries to get
	Name      string
	Node      replication.NodeID
	Claim     replication.ClaimID
	Lease     time.Duration
	Remaining time.Duration // of the lease
}

// WriterOf finds the writer of a stream in the answers of Status. A claim that is still waiting, or
// has failed, is not the writer, although replicas may have promised it the greatest term.
func (e *Engine) WriterOf(ctx context.Context, id replication.StreamID, config replication.Configuration, replicas []ReplicaStatus) (Writer, bool) {
	config = e.newest(id, config)
	for _, s := range leases(replicas) {
		if superseded(s, config, replicas) {
			continue
		}
		term := s.Promised
		if !s.Follows() { // only its node knows whether this is a new claim or a writer that rises
			term = e.tokenOf(ctx, id, s.Claim)
		}
		if term != 0 {
			return writerOf(s, term), true
		}
	}
	return Writer{}, false
}

// CurrentWriter is WriterOf for the first majority that answers. Unlike Status, it does not wait for a member that is down.
func (e *Engine) CurrentWriter(ctx context.Context, id replication.StreamID, config replication.Configuration) (Writer, bool) {
	var replicas []ReplicaStatus
	for n, status := range e.statuses(ctx, id, e.newest(id, config), false, e.cfg.QuestionTimeout) {
		replicas = append(replicas, ReplicaStatus{Node: n, Reached: true, Hosted: true, Status: status})
	}
	return e.WriterOf(ctx, id, config, replicas)
}

func writerOf(s replication.Status, term replication.Term) Writer {
	return Writer{
		Term: term, Name: s.Holder.String(), Node: s.Claim.Node, Claim: s.Claim, Lease: s.Lease, Remaining: s.Remaining,
	}
}

// leases returns the statuses of the replicas that reserve the stream for a claim. Those that
// follow their claim come first, and of those the ones with the newest term and the longest lease.
func leases(replicas []ReplicaStatus) (list []replication.Status) {
	for _, r := range replicas {
		if r.Status.Remaining > 0 && !r.Status.Claim.IsZero() {
			list = append(list, r.Status)
		}
	}
	followed := func(s replication.Status) replication.Term {
		if s.Follows() {
			return s.Promised
		}
		return 0
	}
	slices.SortFunc(list, func(a, b replication.Status) int {
		return cmp.Or(cmp.Compare(followed(b), followed(a)), cmp.Compare(b.Remaining, a.Remaining))
	})
	return slices.CompactFunc(list, func(a, b replication.Status) bool { return a.Claim == b.Claim && a.Last == b.Last })
}

// superseded reports whether a later term has begun than the one that s has promised, or a majority
// has promised later terms to other claims.
func superseded(s replication.Status, config replication.Configuration, replicas []ReplicaStatus) bool {
	fences := make(map[replication.NodeID]bool)
	for _, r := range replicas {
		if r.Status.Last > s.Promised {
			return true
		}
		fences[r.Node] = r.Status.Promised > s.Promised && r.Status.Claim != s.Claim
	}
	return config.Blocks(func(n replication.NodeID) bool { return fences[n] })
}

// tokenOf returns the term of a claim; 0 if it does not serve, or its node does not tell.
func (e *Engine) tokenOf(ctx context.Context, id replication.StreamID, claim replication.ClaimID) replication.Term {
	return replication.Term(e.askClaim(ctx, rpc.ClaimTerm, id, claim))
}

// WriterSince returns when a writer's claim became ready; false if it has ended, or its node does not tell.
func (e *Engine) WriterSince(ctx context.Context, id replication.StreamID, w Writer) (time.Time, bool) {
	since := e.askClaim(ctx, rpc.ClaimSince, id, w.Claim)
	return time.UnixMicro(int64(since)).UTC(), since != 0
}

func (e *Engine) askClaim(ctx context.Context, method string, id replication.StreamID, c replication.ClaimID) uint64 {
	if c.Node == e.cfg.Self {
		return e.claimHere(method, id, c.Nonce)
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.QuestionTimeout)
	defer cancel()
	return rpc.CallWord(ctx, e.cfg.Peers, c.Node, method, rpc.Encode(uint64(id), c.Nonce))
}

// serveClaim returns the handler of rpc.ClaimTerm or rpc.ClaimSince.
func (e *Engine) serveClaim(method string) rpc.Handler {
	return func(_ context.Context, request []byte) ([]byte, error) {
		w := rpc.Decode[uint64](request)
		return rpc.Encode(e.claimHere(method, replication.StreamID(w[0]), w[1])), nil
	}
}

func (e *Engine) claimHere(method string, id replication.StreamID, nonce uint64) uint64 {
	e.mu.Lock()
	c := e.claims[id]
	e.mu.Unlock()
	switch {
	case c == nil || c.writer.ID().Nonce != nonce || c.Err() != nil:
		return 0
	case method == rpc.ClaimSince:
		return uint64(c.since)
	}
	return uint64(c.Term())
}
