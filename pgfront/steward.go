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
	// stuckAfter is how long a client must have read nothing before a shortage of memory ends its session. A node that
	// is beyond its limit cannot wait so long.
	stuckAfter, stuckAfterOverdrawn = 2 * time.Second, 500 * time.Millisecond
	// readerBytes is about what a reader has beside its account: stacks, a small page, and small buffers.
	readerBytes = 128 << 10
)

// steward counts the memory that the kernel holds for clients. While the node is short of memory, it spills idle
// statements, and then ends stuck readers.
type steward struct {
	server  *Server
	sockets int64 // bytes, as last reported to Config.NoteSockets
}

// stuckReader is a session whose client does not read, with what it held at one moment.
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

// measureSockets also caps all sockets that hold bytes, if they hold many. Until then only those of long results have a
// cap, because a client may send a whole pipeline of statements before it reads their results.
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
	total &^= 1<<20 - 1 // whole MiB, since a report stops all goroutines for a moment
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

// endsBefore orders stuck readers: holders of claims last, and otherwise the largest ones of the largest role first.
func endsBefore(a, b stuckReader) int {
	return cmp.Or(cmp.Compare(min(a.claims, 1), min(b.claims, 1)), cmp.Compare(b.roleBytes, a.roleBytes), cmp.Compare(b.bytes, a.bytes))
}

// relieve ends as many stuck readers as the node has to.
func (st *steward) relieve(stuck []stuckReader) {
	node, held := st.server.node.Memory(), int64(0)
	for _, r := range stuck {
		held += r.bytes
	}
	excess, urgent := node.Excess(held)
	if excess == 0 { // then only those with large entries can be in the way
		excess = node.Awaited()
		stuck = slices.DeleteFunc(stuck, func(r stuckReader) bool { return r.conv.Account().Borrowed(memory.Read) == 0 })
	}
	slices.SortFunc(stuck, endsBefore)
	for _, r := range stuck {
		if excess <= 0 {
			break
		}
		excess -= r.bytes // also if its time has not come, or a later one would go in its place
		if urgent || r.stalled > stuckAfter {
			r.conv.Conn().GiveUp(session.ErrStuck)
			node.NoteFreed()
		}
	}
}
