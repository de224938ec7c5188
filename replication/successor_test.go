package replication

import "testing"

// A writer that one replica's status has fenced must name its successor, not the failed claim that refused it last.
func TestFencedWriterNamesSuccessor(t *testing.T) {
	successor, failed := ClaimID{Node: 3, Nonce: 2}, ClaimID{Node: 1, Nonce: 3}
	w := &Writer{phase: Serving, wonTerm: 1, refusal: Refused{Reason: RefusedTerm, Promised: 4, Claim: failed}}
	w.cfg.Config.Members = []NodeID{1, 2, 3}
	w.peers = []peer{{node: 1}, {node: 2, refused: RefusedLease, refusedBy: successor}, {node: 3}}
	w.receive(1, Envelope{From: 2, Msg: Status{Promised: 2, Last: 2, Claim: successor}}, new(Output))
	if w.phase != Fenced || w.Refusal().Claim != successor || w.RivalTerm() != 2 {
		t.Errorf("the writer is %v, and names %v with the term %d", w.phase, w.Refusal().Claim, w.RivalTerm())
	}
}
