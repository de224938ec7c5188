package node

import "github.com/walle-log/walle/replication"

// admit counts the entries of a message against the disk's free space before r sees them. If they do not fit, r is
// blocked: it ignores all entries until a check of the disk finds room for that message, or a new term begins.
func (s *shard) admit(r *replica, m replication.Message) {
	if r.blockedBy.bytes > 0 {
		if _, begins := m.(replication.Begin); begins {
			s.unblock(r)
		}
		return
	}
	d := demand{bytes: entryBytes(m)}
	if d.bytes == 0 {
		return
	}
	budget := &s.node.disk.budget
	cost, ok := budget.take(d)
	if !ok && s.node.isVital(r.stream, m) {
		d.vital = true
		cost, ok = budget.take(d)
	}
	s.admitted += cost
	if ok {
		return
	}
	r.blockedBy = d
	s.blocked[r] = struct{}{}
	s.hasBlocked.Store(true)
	s.notifyReplica(r)
	s.node.disk.written.add(d.bytes) // brings the next check forward
}

// isVital reports whether the entries of m may use the last free space of the disk: see demand. If a stream may use the
// disk's reserve (Node.UseReserve), all its entries may use that space. For other streams, only a small message may use
// it, and only if it carries entries of an earlier term that a claim restores, or a single entry that replaces a
// damaged one.
func (n *Node) isVital(stream replication.StreamID, m replication.Message) bool {
	old := false
	switch m := m.(type) {
	case replication.Append:
		old = m.Entries[0].Term < m.Term
	case replication.Fetched:
		old = m.From == m.To
	}
	few := uint64(entryBytes(m)) <= n.disk.budget.space().Reserve/64
	return (old && few) || n.usesReserve(stream)
}

func (s *shard) unblock(r *replica) {
	r.blockedBy = demand{}
	delete(s.blocked, r)
	s.notifyReplica(r)
}

// reviewBlocked runs after each check of the disk, and unblocks the replicas whose write now fits.
func (s *shard) reviewBlocked() {
	space := s.node.disk.budget.space()
	for r := range s.blocked {
		switch {
		case r.gone:
			delete(s.blocked, r)
		case space.holds(r.blockedBy):
			s.unblock(r)
		default:
			s.notifyReplica(r)
		}
	}
	s.hasBlocked.Store(len(s.blocked) > 0)
}

// tooLarge reports whether this node's disk has no room for a group that a writer on it is about to take.
func (n *Node) tooLarge(stream replication.StreamID, bytes int64) bool {
	return !n.disk.budget.space().holds(demand{bytes: int(bytes)}) && !n.usesReserve(stream)
}
