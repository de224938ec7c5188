package scrub

// Totals counts the work of this node's scrub on all replicas since the node's start.
type Totals struct {
	Rounds   uint64 // completed rounds over all replicas
	Entries  uint64 // undamaged entries; each round counts them again
	Bytes    uint64 // size of their data
	Ranges   uint64 // runs of damaged entries, and the damaged files and bad sectors that any read has met
	Damaged  uint64 // damaged entries
	Repaired uint64 // damaged entries that were repaired, or deleted

	MayNotStart bool // the last check has found damage in what the node needs to start again

	// The current round: how many replicas it covers, and how many it has finished.
	Replicas, Done int
}

// Totals returns the counters of this node's scrub.
func (s *Scrubber) Totals() Totals {
	s.mu.Lock()
	total := s.total
	s.mu.Unlock()
	// Also count the damage that other reads have found, since its entries may be repaired before the scrub sees them.
	total.Ranges += s.verifier.damageFound()
	total.MayNotStart = s.verifier.startCheck.damaged.Load()
	return total
}

// count updates the totals.
func (s *Scrubber) count(change func(*Totals)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.total)
}
