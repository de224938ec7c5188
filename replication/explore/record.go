package explore

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// record holds facts that have become true in a world and can never change. It is a value, and
// part of the world: two worlds in which different entries were acknowledged are different.
type record struct {
	committed []fact              // the entries, from entry 1 on, that some machine considers committed
	writers   []int               // for each term: number of the claim that sent entries or a Begin, plus 1
	denied    uint64              // bit set of groups that were answered as not applied
	acked     replication.EntryID // the last entry answered as applied
	moves     int                 // how many configurations have been decided after the first
}

// fact is a committed entry.
type fact struct {
	chain replication.Chain
	term  replication.Term
	end   bool // whether it ends its group
}

func factOf(e *replication.Entry) fact { return fact{chain: e.Chain, term: e.Term, end: e.GroupEnd} }

// frontier is the last entry known to be committed.
func (r *record) frontier() replication.EntryID { return replication.EntryID(len(r.committed)) }

// The method before returns the last committed entry whose term is lower than t.
func (r *record) before(t replication.Term) replication.EntryID {
	n := len(r.committed)
	for n > 0 && r.committed[n-1].term >= t {
		n--
	}
	return replication.EntryID(n)
}

// writer is the number of the claim that uses term t, plus 1; 0 if there is none.
func (r *record) writer(t replication.Term) int {
	if int(t) < len(r.writers) {
		return r.writers[t]
	}
	return 0
}

// opened returns the record after claim i has used term t.
func (r record) opened(t replication.Term, i int) record {
	r.writers = slices.Clone(r.writers)
	for int(t) >= len(r.writers) {
		r.writers = append(r.writers, 0)
	}
	r.writers[t] = i + 1
	return r
}

// learned returns the record after e is known to be committed.
func (r record) learned(e *replication.Entry) record {
	r.committed = append(slices.Clip(r.committed), factOf(e))
	return r
}

// holds reports whether log includes the committed entry id.
func (r *record) holds(log *image, id replication.EntryID) bool {
	if e := log.entry(id); e != nil {
		return e.Chain == r.committed[id-1].chain
	}
	return log.missing(id) || id < log.state.First
}
