package status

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
	Remaining time.Duration // the rest of the lease

	lineAt replication.NodeID // the replica to ask for Standbys; 0 if no claim waits
}

// WriterOf finds the writer of a stream in the answers of Replicas. A claim that is still waiting, or
// has failed, is not the writer, although replicas may have promised it the greatest term. Nor is the claim
// with which a node starts a term.
func (in *Inspector) WriterOf(ctx context.Context, id replication.StreamID, config replication.Configuration, replicas []Replica) (Writer, bool) {
	config = in.cfg.Newest(id, config)
	for _, s := range leases(replicas) {
		if s.Holder.IsNode() || superseded(s, config, replicas) {
			continue
		}
		term := s.Promised
		if !s.Follows() { // only the claim's node knows whether it is a new claim, or the writer moving to a higher term
			term = in.termOf(ctx, id, s.Claim)
		}
		if term != 0 {
			w := writerOf(s, term)
			w.lineAt = longestLine(replicas)
			return w, true
		}
	}
	return Writer{}, false
}

// CurrentWriter is like WriterOf, but uses the answers of the first majority that responds.
func (in *Inspector) CurrentWriter(ctx context.Context, id replication.StreamID, config replication.Configuration) (Writer, bool) {
	return in.WriterOf(ctx, id, config, in.FirstMajority(ctx, id, config))
}

// ConfirmedWriter is like CurrentWriter, but fails if no majority answers.
func (in *Inspector) ConfirmedWriter(ctx context.Context, id replication.StreamID, config replication.Configuration) (Writer, bool, error) {
	replicas := in.FirstMajority(ctx, id, config)
	answers := func(n replication.NodeID) bool {
		return slices.ContainsFunc(replicas, func(r Replica) bool { return r.Node == n })
	}
	if !in.cfg.Newest(id, config).Majority(answers) {
		return Writer{}, false, in.cfg.Failure("read", id, ErrNoQuorum)
	}
	writer, led := in.WriterOf(ctx, id, config, replicas)
	return writer, led, nil
}

// Lessees returns the nodes whose reads may rely on a lease of the stream. It also returns how long they may still do
// so once the lease cannot be renewed.
//
// Usually the result is just the writer's node. But while a claim with FORCE waits for the lease of the writer that it
// has fenced, the replicas name only the new claim. The fenced writer may then be on any node, so Lessees returns all
// nodes, which the caller passes in the parameter all.
func (in *Inspector) Lessees(
	ctx context.Context, id replication.StreamID, config replication.Configuration, all []replication.NodeID,
) (nodes []replication.NodeID, lease time.Duration) {
	replicas := in.FirstMajority(ctx, id, config)
	if writer, ok := in.WriterOf(ctx, id, config, replicas); ok {
		return []replication.NodeID{writer.Node}, writer.Lease
	}
	if fenced := Of(replicas).FencedLease(); fenced > 0 {
		return all, fenced
	}
	return nil, 0
}

// IsVacant reports whether a majority of the members knows of no writer. A writer that has let its lease expire still
// counts, as long as its node says that it serves.
func (in *Inspector) IsVacant(ctx context.Context, id replication.StreamID, config replication.Configuration) bool {
	statuses := in.cfg.Statuses(ctx, id, config, false, in.cfg.Timeout())
	var all replication.Statuses
	var newest replication.Status
	for _, n := range config.Nodes() {
		all = append(all, statuses[n])
		if statuses[n].Promised > newest.Promised {
			newest = statuses[n]
		}
	}
	answers := func(n replication.NodeID) bool { _, ok := statuses[n]; return ok }
	if !config.Majority(answers) || len(all.Reserving()) > 0 {
		return false
	}
	return newest.Lease == 0 || newest.Claim.IsZero() || in.termOf(ctx, id, newest.Claim) == 0
}

// FirstMajority is like Replicas, but does not wait for a member that is down.
func (in *Inspector) FirstMajority(ctx context.Context, id replication.StreamID, config replication.Configuration) (replicas []Replica) {
	for n, s := range in.cfg.Statuses(ctx, id, in.cfg.Newest(id, config), false, in.cfg.Timeout()) {
		replicas = append(replicas, Replica{Node: n, Reached: true, Hosted: true, Status: s})
	}
	return replicas
}

// Of returns the statuses of some replicas.
func Of(replicas []Replica) (list replication.Statuses) {
	for _, r := range replicas {
		list = append(list, r.Status)
	}
	return list
}

func writerOf(s replication.Status, term replication.Term) Writer {
	return Writer{
		Term: term, Name: s.Holder.String(), Node: s.Claim.Node, Claim: s.Claim, Lease: s.Lease, Remaining: s.Remaining,
	}
}

// leases returns the statuses of the replicas that reserve the stream for a claim. Replicas that follow their claim
// come first, ordered by newest term and then by longest remaining lease.
func leases(replicas []Replica) replication.Statuses {
	list := Of(replicas).Reserving()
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

// superseded reports whether the claim in status s is fenced. That is the case if a later term has begun, or if a
// majority has promised later terms to other claims.
func superseded(s replication.Status, config replication.Configuration, replicas []Replica) bool {
	fences := make(map[replication.NodeID]bool)
	for _, r := range replicas {
		if r.Status.Last > s.Promised {
			return true
		}
		fences[r.Node] = r.Status.Promised > s.Promised && r.Status.Claim != s.Claim
	}
	return config.Blocks(func(n replication.NodeID) bool { return fences[n] })
}

// termOf returns the term of a claim. It returns 0 if the claim does not serve, or its node does not answer.
func (in *Inspector) termOf(ctx context.Context, id replication.StreamID, claim replication.ClaimID) replication.Term {
	return in.askClaim(ctx, termCall, in.termHere, id, claim)
}

// WriterSince returns when a writer's claim became ready. It returns false if the claim has ended, or its node does
// not answer.
func (in *Inspector) WriterSince(ctx context.Context, id replication.StreamID, w Writer) (time.Time, bool) {
	since := in.askClaim(ctx, sinceCall, in.sinceHere, id, w.Claim)
	return time.UnixMicro(since).UTC(), since != 0
}

// WriterLatency returns how long the recent appends of a writer have taken, or zero if its node does not answer.
func (in *Inspector) WriterLatency(ctx context.Context, id replication.StreamID, w Writer) Latency {
	return in.askClaim(ctx, latencyCall, in.latencyHere, id, w.Claim)
}

// These calls ask a node about one of its own claims. The answer is zero unless that claim serves.
var (
	// termCall asks for the claim's term.
	termCall = rpc.Declare[claimRequest, replication.Term]("engine/token", rpc.Fixed, rpc.Word)
	// sinceCall asks when the claim began to serve, in µs since 1970.
	sinceCall = rpc.Declare[claimRequest, int64]("engine/since", rpc.Fixed, rpc.Word)
	// latencyCall asks how long the claim's recent appends have taken.
	latencyCall = rpc.Declare[claimRequest, Latency]("engine/latency", rpc.Fixed, rpc.Fixed)
)

type claimRequest struct {
	Stream replication.StreamID
	Nonce  uint64
}

// askClaim returns the answer of a claim's node, or zero if there is none. If the claim is on this node, the function
// passed as the parameter here gives the answer.
func (in *Inspector) askClaim[Answer any](ctx context.Context, method rpc.Method[claimRequest, Answer],
	here func(context.Context, claimRequest) Answer, id replication.StreamID, c replication.ClaimID) Answer {
	req := claimRequest{Stream: id, Nonce: c.Nonce}
	if c.Node == in.cfg.Self {
		return here(ctx, req)
	}
	ctx, cancel := context.WithTimeout(ctx, in.cfg.Timeout())
	defer cancel()
	answer, _ := method.Call(ctx, in.cfg.Peers, c.Node, req)
	return answer
}

func (in *Inspector) termHere(_ context.Context, req claimRequest) replication.Term {
	return in.cfg.Serving(req.Stream, req.Nonce).Term
}

func (in *Inspector) sinceHere(_ context.Context, req claimRequest) int64 {
	return in.cfg.Serving(req.Stream, req.Nonce).Since
}

func (in *Inspector) latencyHere(_ context.Context, req claimRequest) Latency {
	return in.cfg.Serving(req.Stream, req.Nonce).Latency
}
