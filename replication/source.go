package replication

import "slices"

// A copy that is set aside is a former replica that takes no part in its stream. Either its node has left the stream,
// or the stream has continued without it after the loss of a majority. The copy may still have entries that no member
// has, so members fill their gaps from it. But it may also have entries that were never committed, and its trims may
// differ from the stream's. So the asking replica accepts only what its own chain proves
// (testdata/members/void_fills_gap).

// Sources tells a Replica which nodes, beside the members, may have copies that are set aside. The
// replica's own node may be one of them.
type Sources struct{ Nodes []NodeID }

func (Sources) input() {}

func (r *Replica) setSources(nodes []NodeID) {
	r.backfill.sources = nodes
	r.resumeBackfill()
}

// resumeBackfill ends the pause of a replica that has found no node to ask.
func (r *Replica) resumeBackfill() {
	if r.backfill.at == Never {
		r.backfill.at = 0
	}
}

// donors lists the nodes to ask for the entries of a gap: the members, the nearest first, and then the sources.
func (r *Replica) donors() []NodeID {
	donors := slices.Concat(r.config.Nodes(), r.backfill.sources)
	r.backfill.near.Sort(donors[:len(donors)-len(r.backfill.sources)])
	if r.backfill.ownCopy && !slices.Contains(r.backfill.sources, r.self) {
		donors = append(donors, r.self)
	}
	return donors
}

// ReadFromCopy returns the Read that serves m from a copy that is set aside. The copy must hold entry m.To, and the
// parameter key is the id under which it is stored.
func ReadFromCopy(now Time, key StreamID, state State, m Fetch) Read {
	from := max(m.From, state.First)
	for _, g := range state.Gaps {
		if g.Hi < m.To {
			from = max(from, g.Hi+1)
		}
	}
	return Read{Stream: key, From: from, To: m.To, MaxBytes: m.MaxBytes, Until: now.Add(backfillTimeout)}
}

// AnswerFromCopy returns the answer to the Fetch in env, given what was read from a copy that is set aside. The
// answer names no configuration, which distinguishes it from a member's answer.
func AnswerFromCopy(env Envelope, read ReadDone) Envelope {
	m := env.Msg.(Fetch)
	a := Fetched{From: m.From, To: m.To, Answer: CannotTell}
	if read.Err == nil && len(read.Entries) > 0 {
		a.Answer, a.Prev, a.PrevAt, a.Entries = Have, read.Prev, read.PrevAt, read.Entries
	}
	return Envelope{Stream: env.Stream, From: env.To, To: env.From, Msg: a}
}

// The method proven returns the part of m that can be trusted although it comes from a copy that is set aside, or from
// a replica that a recovery has left out. Entries are kept only if the chain above their gap can check them, and a
// reported trim is removed.
func (r *Replica) proven(m Fetched) Fetched {
	i := r.gapOf(m.To)
	if m.Answer != Have || i >= 0 && r.state.Gaps[i].HiChain == 0 && r.backfill.above.none {
		m.Answer = CannotTell
	}
	m.First = 0
	return m
}
