package replication

// This file has the writer's side of attempts: see Attempt. The replica's side is in promise.go.

// weighAttempt compares this claim with the one that a replica has promised. It ends this claim, and returns false,
// if it must not go on.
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

// giveWay ends a claim or a writer whose program has made a later attempt. One replica's word is enough. To go on,
// or to rise, would only disturb the successor.
func (w *Writer) giveWay(m Refused, out *Output) {
	w.refusal = m
	w.refusal.Reason = RefusedStale
	if w.serving() {
		w.fence(out)
	} else {
		w.fail(out)
	}
}
