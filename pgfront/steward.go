package pgfront

import (
	"cmp"
	"slices"
	"time"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query/memory"
)

const (
	// stewardEvery is how often the sockets are measured.
	stewardEvery = 200 * time.Millisecond
	// stuckAfter is how long a client must have read nothing before a memory shortage ends its session. The shorter
	// stuckAfterOverdrawn applies when the node is already over its limit.
	stuckAfter, stuckAfterOverdrawn = 2 * time.Second, 500 * time.Millisecond
	// readerBytes estimates the memory of a reading session that its account does not cover: stacks, a small page,
	// and small buffers.
	readerBytes = 128 << 10
)

// steward protects the node's memory from clients that do not read their results. It measures the kernel's socket
// buffers. While the node is short of memory, it spills idle statements to disk, and then ends the sessions of stuck
// readers.
type steward struct {
	server  *Server
	sockets int64 // bytes, as last reported to Config.NoteSockets
}

// stuckReader is a session whose client does not read, with a snapshot of its memory use.
type stuckReader struct {
	conv             *conversation
	stalled          time.Duration
	bytes, roleBytes int64
	claims           int
}

func (st *steward) run(stop <-chan struct{}) {
	ticker := time.NewTicker(stewardEvery)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			st.measureSockets(nil)
			return
		case <-ticker.C:
		}
		sessions := st.server.sessionsNow()
		st.measureSockets(sessions)
		st.server.node.Memory().SpillIdle()
		st.relieve(stuckReaders(sessions))
	}
}

// measureSockets records how much memory the sockets use. If the total is large, it also caps the send buffer of every
// socket that holds data. Otherwise only sockets with long results have a cap, because a client may send a whole pipeline
// of statements before it reads any result, and those results have to fit into the buffer.
func (st *steward) measureSockets(sessions []*conversation) {
	cfg, total := st.server.cfg, int64(0)
	for _, s := range sessions {
		bytes := s.Conn().KernelBytes(s.Account().Waits())
		s.Account().SetSocket(bytes)
		if bytes > 0 && st.sockets > cfg.QueryMemory/16 {
			s.Conn().CapUnsent(cfg.UnsentCap())
		}
		total += bytes
	}
	total &^= 1<<20 - 1 // round to whole MiB: a reported change sets Go's memory limit, which briefly stops all goroutines
	if total != st.sockets && cfg.NoteSockets != nil {
		cfg.NoteSockets(total - st.sockets)
	}
	st.sockets = total
}

func stuckReaders(sessions []*conversation) (stuck []stuckReader) {
	for _, s := range sessions {
		if stalled := s.Conn().Stalled(); stalled > stuckAfterOverdrawn {
			stuck = append(stuck, stuckReader{conv: s, stalled: stalled,
				bytes: readerBytes + s.Account().Used(), roleBytes: s.Account().Role().Used(), claims: s.Claims().Len()})
		}
	}
	return stuck
}

// endsBefore orders stuck readers by which to end first. Sessions with claims come last. Otherwise the role that uses
// the most memory comes first, and within a role the largest session.
func endsBefore(a, b stuckReader) int {
	return cmp.Or(cmp.Compare(min(a.claims, 1), min(b.claims, 1)), cmp.Compare(b.roleBytes, a.roleBytes), cmp.Compare(b.bytes, a.bytes))
}

// relieve ends as many stuck readers as it takes to end the memory shortage.
func (st *steward) relieve(stuck []stuckReader) {
	node, held := st.server.node.Memory(), int64(0)
	for _, r := range stuck {
		held += r.bytes
	}
	excess, urgent := node.Excess(held)
	if excess == 0 { // memory is not short, but other readers may be waiting for the memory lent for large entries
		excess = node.Awaited()
		stuck = slices.DeleteFunc(stuck, func(r stuckReader) bool { return r.conv.Account().Borrowed(memory.Read) == 0 })
	}
	slices.SortFunc(stuck, endsBefore)
	for _, r := range stuck {
		if excess <= 0 {
			break
		}
		// Count this reader even if it has not been stuck long enough to be ended. Otherwise a reader later in the order
		// would be ended in its place.
		excess -= r.bytes
		if urgent || r.stalled > stuckAfter {
			r.conv.Conn().GiveUp(session.ErrStuck)
			node.NoteFreed()
		}
	}
}
