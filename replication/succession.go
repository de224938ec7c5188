package replication

// This file has the writer's side of attempts: see Attempt. The replica's side is in promise.go.

// weighAttempt compares this claim's attempt with that of the claim that has a replica's promise. If this claim is
// stale because its program has made a later attempt, or if another role uses the same token, weighAttempt fails the
// claim and returns false.
func (w *Writer) weighAttempt(s Status, out *Output) bool {
	own, other := w.cfg.Holder.Attempt(), s.Holder.Attempt()
	why := RefusedStale
	switch {
	case s.Claim == w.cfg.Claim || !own.SharesSecret(other) || own.Succeeds(other):
		return true
	case other.Succeeds(own):
	case !s.Follows() || s.Remaining == 0 || s.Promised <= w.expired:
		return true // a node may have to repeat a claim that it has given up, with the same attempt
	case own.Role != other.Role:
		why = RefusedRole
	}
	w.refusal = Refused{Reason: why, Promised: s.Promised, Claim: s.Claim, Holder: s.Holder, Remaining: s.Remaining}
	w.fail(out)
	return false
}

// giveWay ends a claim or a writer whose program has made a later attempt. A report from one replica is enough, since
// continuing, or taking a greater term, would only disturb the later attempt.
func (w *Writer) giveWay(m Refused, out *Output) {
	w.refusal = m
	w.refusal.Reason = RefusedStale
	if w.serving() {
		w.fence(out)
	} else {
		w.fail(out)
	}
}
