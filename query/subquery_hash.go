package query

// keyLookups is the state of a scan that looks up a key of each enclosing row, as NOT EXISTS does. Once the look-ups have
// cost as much as reading all entries would, it reads them into a hash table.
type keyLookups struct {
	lookup *lookupNode // nil if the scan cannot be hashed
	lookupDebt
	table *memoryTable
}

// These constants are the costs of a single lookup, and of a lookup in a batch. The unit is the time that it takes to
// hash one entry.
const singleLookup, batchedLookup = 64, 8

// maybeOpenHashed returns the rows of a scan for an enclosing row, if they are in a hash table or in a batch.
func (n *scanNode) maybeOpenHashed(r *run, outer *frame) (rows Rows, ok bool) {
	if !n.mayHash || r.follows {
		return nil, false
	}
	s, ok := r.shared[n].(*keyLookups)
	if !ok {
		s = &keyLookups{lookup: n.asLookup()}
		r.keep(n, s)
	}
	if s.lookup != nil && s.isDue(n.rel, r) {
		s.hash(n, r)
	}
	if s.table != nil {
		return s.lookup.maybeFind(s.table, r, outer)
	}
	if outer.ahead != nil {
		if rows, ok = outer.ahead.maybeOpen(n, outer); ok {
			s.spent += batchedLookup
			return rows, true
		}
	}
	s.spent += singleLookup
	return nil, false
}

// hash fills the table. If the rows exceed work_mem, or one of them fails, the look-ups go on as before.
func (s *keyLookups) hash(n *scanNode, r *run) {
	all := n.withoutFilter()
	s.lookup.all = all
	if table, err := s.lookup.readIntoMemory(r, nil, s.lookup, s.expectedRows(all, r)); err == nil {
		s.table = table
	}
}

// withoutFilter returns a scan of all entries within the bounds.
func (n *scanNode) withoutFilter() *scanNode {
	all := n.clone()
	all.filter, all.terms, all.sorted, all.mayHash = nil, nil, nil, false
	return all
}
