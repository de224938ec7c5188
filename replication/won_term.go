package replication

// Programs use terms as fencing tokens, so they may only be told of terms that were won. A term
// is won when a majority has promised it to one claim: no other claim gets it, and every later
// one gets a greater term. A term that a claim only tries has neither property:
//
//  1. w1 serves at term 5, and tries to move on to term 7. Only n3 promises that, and w1 dies
//  2. w2 hears only of n1 and n2, and wins term 6. The next claim wins 7

// WonTerm is the last term that this claim has won and begun; 0 if there is none yet.
func (w *Writer) WonTerm() Term { return w.wonTerm }

// RivalTerm is the term of the claim that Refusal names, if that claim is known to have won
// it; otherwise 0.
func (w *Writer) RivalTerm() Term {
	term, rival := w.refusal.Promised, w.refusal.Claim
	for i := range w.peers {
		if s := w.peers[i].status; s != nil && s.Follows() && s.Claim == rival {
			return s.Promised
		}
	}
	promised := func(p *peer) bool {
		return p.refusedBy == rival && p.refusedFor == term ||
			p.status != nil && p.status.Claim == rival && p.status.Promised == term
	}
	if !rival.IsZero() && w.majority(promised) {
		return term
	}
	return 0
}

// Follows reports whether the replica follows s.Claim in term s.Promised. The claim has won that
// term then, because it sends Begin only after the promises of a majority.
func (s Status) Follows() bool { return s.Last == s.Promised && !s.Claim.IsZero() }
