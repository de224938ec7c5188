package replication

import "slices"

// Committed entries that the disk can't return become a gap of exactly these entries.
// The replica then fetches them from other members, as for any gap (gap.go). The gap records the chains (running
// checksums) at its two ends, if the replica has them in memory. Damage in the middle of a log is never taken for the
// end of the log.

// Damaged tells a Replica that the entries First..Last are damaged on its disk. The replica may
// not have read them for a long time.
type Damaged struct{ First, Last EntryID }

func (Damaged) input() {}

// damaged turns the committed entries among lo..hi into a gap. A stream's only replica never does so. It has no other
// member from which to fetch the entries, so a gap would lose them for good. Without a gap, they may become readable
// again later.
func (r *Replica) damaged(lo, hi EntryID, out *Output) {
	g := Gap{Lo: max(lo, r.state.First), Hi: min(hi, r.commit)}
	known := func(x Gap) bool { return x.Lo <= g.Lo && g.Hi <= x.Hi }
	if g.Lo > g.Hi || len(r.config.Nodes()) == 1 || slices.ContainsFunc(r.state.Gaps, known) {
		return
	}
	if k, ok := r.markKnown(g.Lo - 1); ok {
		g.LoChain = k.Chain
	}
	if k, ok := r.markKnown(g.Hi); ok {
		g.HiChain, g.HiAt = k.Chain, k.at
	}
	r.state.Gaps = withGap(r.state.Gaps, g)
	if r.backfill.asked == nil {
		r.backfill.at = 0
	}
	r.write(Write{State: r.stateCopy()}, Envelope{}, out)
}
