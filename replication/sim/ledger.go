package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/walle-log/walle/replication"
)

// ledger is what the world knows to be true of the stream.
type ledger struct {
	world     *world
	committed []truth    // the entries, from entry 1 on, that some machine knows to be committed
	proposals []proposal // all proposals ever made; a payload contains its index
	logs      map[point]replication.Chain
	acked     replication.EntryID // the last entry that a client knows to be applied
	trims     replication.EntryID // the highest trim requested
	trimmed   replication.EntryID // the highest first entry of any replica
	forgotten []forgotten         // ascending
	writers   map[replication.Term]replication.ClaimID
	promises  map[replication.Term][maxHosts]bool // which hosts have answered with a promise
}

// point identifies an entry by the term and id it was first written with.
type point struct {
	term replication.Term
	id   replication.EntryID
}

// truth is what is known about one committed entry.
type truth struct {
	chain    replication.Chain
	term     replication.Term
	since    replication.Term // the term whose writer counted a majority
	at       int64
	proposal int
	end      bool // whether it ends its group
}

// frontier returns the last entry that some machine knows to be committed.
func (l *ledger) frontier() replication.EntryID { return replication.EntryID(len(l.committed)) }

// The method before returns the last committed entry whose term is lower than t.
func (l *ledger) before(t replication.Term) replication.EntryID {
	n := len(l.committed)
	for n > 0 && l.committed[n-1].term >= t {
		n--
	}
	return replication.EntryID(n)
}

// chain is the chain of the log up to entry id, which is committed or 0.
func (l *ledger) chain(id replication.EntryID) replication.Chain {
	if id == 0 {
		return 0
	}
	return l.committed[id-1].chain
}

// proposal is a group that a client proposed.
type proposal struct {
	payloads [][]byte
	first    replication.EntryID // the id it asked for; 0 for any
	term     replication.Term    // the term it asked for; 0 for any
	at       int64               // the AppendedAt that its client expects
	deadline instant             // when it must be answered; 0 for none
	replied  bool                // whether the client has a reply
	reply    replication.Reply   //
	written  bool                // a replica was asked to store it
	place    replication.EntryID // id of its first entry, once committed
	lost     bool                // it was committed, and only members that are lost for good had it
}

// payload makes the bytes of entry i of proposal p, which has n entries.
func payload(p, i, n int, filler []byte) []byte {
	b := make([]byte, 6, 6+len(filler))
	binary.LittleEndian.PutUint32(b, uint32(p))
	b[4], b[5] = byte(i), byte(n)
	return append(b, filler...)
}

// proposalOf finds the proposal p and the index i of entry e. ok is false if the bytes differ
// from the proposed ones.
func (l *ledger) proposalOf(e *replication.Entry) (p, i int, ok bool) {
	if len(e.Data) < 6 {
		return 0, 0, false
	}
	p, i = int(binary.LittleEndian.Uint32(e.Data)), int(e.Data[4])
	if p >= len(l.proposals) || i >= len(l.proposals[p].payloads) || !bytes.Equal(e.Data, l.proposals[p].payloads[i]) {
		return 0, 0, false
	}
	return p, i, true
}

// learn records that a machine knows, in term t, that every entry up to id is committed. The parameter by names that
// machine. If the ledger did not know that yet, a majority must hold the same log up to id durably.
func (l *ledger) learn(id replication.EntryID, t replication.Term, by string) {
	w := l.world
	for l.frontier() < id && w.failure == nil {
		l.extend(id, t, by)
	}
}

// extend finds the majority that makes id committed, and adds the entries.
func (l *ledger) extend(id replication.EntryID, t replication.Term, by string) {
	w := l.world
	var holder *image
	for _, h := range w.hosts {
		e := h.disk.durable.entry(id)
		if e == nil {
			continue
		}
		if w.holds(func(other *host) bool {
			o := other.disk.durable.entry(id)
			return o != nil && o.Chain == e.Chain
		}) {
			holder = &h.disk.durable
			break
		}
	}
	if holder == nil {
		w.fail(CheckMajority, "%s takes %d for committed; durable logs are %s", by, id, w.describeLogs(id))
		return
	}
	for next := l.frontier() + 1; next <= id; next++ {
		e := holder.entry(next)
		if e == nil {
			w.fail(CheckLost, "%s takes %d for committed, and of the majority that has it one lacks entry %d; known committed was %d",
				by, id, next, l.frontier())
			return
		}
		if !l.add(e, t) {
			return
		}
	}
}

// add makes e the next committed entry.
func (l *ledger) add(e *replication.Entry, since replication.Term) bool {
	w := l.world
	prev := replication.Position{ID: l.frontier(), Chain: l.chain(l.frontier())}
	if err := replication.CheckRun(prev, []replication.Entry{*e}); err != nil {
		w.fail(CheckLost, "the committed log does not continue the one known before: %v", err)
		return false
	}
	p, i, ok := l.proposalOf(e)
	if !ok {
		w.fail(CheckOrigin, "committed entry %v was never proposed like this", *e)
		return false
	}
	q := &l.proposals[p]
	switch {
	case i == 0 && q.place != 0:
		w.fail(CheckLost, "proposal %d is committed twice: at %d and %d", p, q.place, e.ID)
	case i == 0:
		q.place = e.ID
	case q.place == 0 || q.place+replication.EntryID(i) != e.ID:
		w.fail(CheckGroup, "entry %d of proposal %d is committed as %v, its first at %d", i, p, *e, q.place)
	}
	if q.replied && q.reply.Outcome == replication.NotApplied {
		w.fail(CheckNot, "proposal %d was answered as not applied and is committed as %v", p, *e)
	}
	if n := len(l.committed); n > 0 {
		if last := &l.committed[n-1]; e.Term < last.term {
			w.fail(CheckTerms, "committed entry %v follows one of term %d", *e, last.term)
		} else if e.AppendedAt < last.at {
			w.fail(CheckOrder, "committed entry %v was appended at %d, the one before at %d", *e, e.AppendedAt, last.at)
		}
	}
	l.committed = append(l.committed, truth{chain: e.Chain, term: e.Term, since: since, at: e.AppendedAt, proposal: p, end: e.GroupEnd})
	return w.failure == nil
}

// confirm compares an Applied reply with the committed log.
func (l *ledger) confirm(p int) {
	w, q := l.world, &l.proposals[p]
	r := q.reply
	n := replication.EntryID(len(q.payloads))
	switch {
	case r.Last-r.First+1 != n:
		w.fail(CheckReply, "proposal %d of %d entries was answered as %d..%d", p, n, r.First, r.Last)
	case q.first != 0 && q.first != r.First:
		w.fail(CheckReply, "proposal %d asked to be entry %d and was applied at %d", p, q.first, r.First)
	case q.term != 0 && q.term != r.Term, q.at != r.At:
		w.fail(CheckReply, "proposal %d should get term %d and time %d, and was applied with %d and %d", p, q.term, q.at, r.Term, r.At)
	case l.frontier() < r.Last:
		w.fail(CheckMajority, "proposal %d was answered as applied at %d..%d, its writer's commit is %d", p, r.First, r.Last, l.frontier())
	case q.place != r.First:
		w.fail(CheckLost, "proposal %d was answered as applied at %d and is committed at %d", p, r.First, q.place)
	case r.At != l.committed[r.Last-1].at:
		w.fail(CheckReply, "proposal %d was answered with time %d and has %d", p, r.At, l.committed[r.Last-1].at)
	}
	l.acked = max(l.acked, r.Last)
}

// checkEntry checks an entry that a replica stores or a writer sends.
func (l *ledger) checkEntry(e *replication.Entry, node replication.NodeID) {
	w := l.world
	p, i, ok := l.proposalOf(e)
	if !ok {
		w.fail(CheckOrigin, "%v has entry %v, which was never proposed like this", node, *e)
		return
	}
	q := &l.proposals[p]
	q.written = true
	if q.replied && q.reply.Outcome == replication.NotApplied {
		w.fail(CheckNot, "proposal %d was answered as not applied, and %v has it as %v", p, node, *e)
	}
	if e.GroupEnd != (i == len(q.payloads)-1) {
		w.fail(CheckGroup, "entry %d of proposal %d of %d is %v", i, p, len(q.payloads), *e)
	}
	at := point{e.Term, e.ID}
	if chain, ok := l.logs[at]; !ok {
		l.logs[at] = e.Chain
	} else if chain != e.Chain {
		w.fail(CheckMatching, "%v has %v with chain %016x, another log has it with %016x", node, *e, uint64(e.Chain), uint64(chain))
	}
}

// holdsTerm records that a writer uses a term.
func (l *ledger) holdsTerm(t replication.Term, c replication.ClaimID) {
	if other, ok := l.writers[t]; !ok {
		l.writers[t] = c
		if s := l.world.session(c); s != nil && s.phase == replication.Serving {
			l.world.covered(pathRetermed)
		}
	} else if other != c {
		l.world.fail(CheckWriter, "claims %v and %v both write at term %d", other, c, t)
	}
}

// answersPromise notes that a host has answered a term's Prepare.
func (l *ledger) answersPromise(h *host, t replication.Term) {
	by := l.promises[t]
	by[h.index] = true
	l.promises[t] = by
}

// describeLogs prints what the durable logs hold around id.
func (w *world) describeLogs(id replication.EntryID) string {
	var b bytes.Buffer
	for _, h := range w.hosts {
		if !h.member {
			continue
		}
		d := &h.disk.durable
		fmt.Fprintf(&b, "%v: tail %d", h.id, d.tail())
		if e := d.entry(id); e != nil {
			fmt.Fprintf(&b, " has %v#%04x", *e, uint64(e.Chain)&0xffff)
		}
		fmt.Fprintf(&b, ", history %v gaps %v; ", d.state.History, d.state.Gaps)
	}
	return b.String()
}
