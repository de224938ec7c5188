package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// Writer describes the writer of a stream.
type Writer struct {
	Term      replication.Term // a term that it has won, never one that it only tries to get
	Name      string
	Node      replication.NodeID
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
			return Writer{Term: term, Name: s.Holder, Node: s.Claim.Node, Lease: s.Lease, Remaining: s.Remaining}, true
		}
	}
	return Writer{}, false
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

// methodToken asks a node for the term of one of its claims; the answer is 0 unless that claim serves:
//
//	request  | stream 8 | nonce 8 |      answer  | term 8 |
const methodToken = callPrefix + "token"

// tokenOf returns the term of a claim; 0 if it does not serve, or its node does not tell.
func (e *Engine) tokenOf(ctx context.Context, id replication.StreamID, claim replication.ClaimID) replication.Term {
	if claim.Node == e.cfg.Self {
		return e.tokenHere(id, claim.Nonce)
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.QuestionTimeout)
	defer cancel()
	body := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(id)), claim.Nonce)
	answer, err := e.cfg.Peers.Call(ctx, claim.Node, methodToken, body)
	if err != nil || len(answer) != 8 {
		return 0
	}
	return replication.Term(binary.BigEndian.Uint64(answer))
}

func (e *Engine) serveToken(body []byte) []byte {
	term := e.tokenHere(replication.StreamID(binary.BigEndian.Uint64(body)), binary.BigEndian.Uint64(body[8:]))
	return binary.BigEndian.AppendUint64(nil, uint64(term))
}

func (e *Engine) tokenHere(id replication.StreamID, nonce uint64) replication.Term {
	e.mu.Lock()
	c := e.claims[id]
	e.mu.Unlock()
	if c == nil || c.writer.ID().Nonce != nonce || c.Err() != nil {
		return 0
	}
	return c.Term()
}
