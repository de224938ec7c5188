package pgfront

import (
	"cmp"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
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

var errStuck = &pgerror.Error{Code: pgerrcode.ConfigurationLimitExceeded,
	Message: "terminating connection because the client does not read, and the node needs its memory",
	Detail:  "A node that is short of memory does not wait for follower_timeout.",
	Hint:    "Continue from the entry after the last one received."}

// steward counts the memory that the kernel holds for clients. While the node is short of memory, it spills idle
// statements, and then ends stuck readers.
type steward struct {
	server  *Server
	sockets int64 // bytes, as last reported to Config.NoteSockets
}

// stuckReader is a session whose client does not read, with what it held at one moment.
type stuckReader struct {
	session          *session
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
		st.server.memory.SpillIdle()
		st.relieve(stuckReaders(sessions))
	}
}

// unsentCap is how many bytes may wait in the socket of a reader: 32 KiB on the smallest node.
func (c *Config) unsentCap() int { return int(min(max(c.QueryMemory>>13, 32<<10), 4<<20)) }

// measureSockets also caps all sockets that hold bytes, if they hold many. Until then only those of long results have a
// cap, because a client may send a whole pipeline of statements before it reads their results.
func (st *steward) measureSockets(sessions []*session) {
	cfg, total := &st.server.cfg, int64(0)
	for _, s := range sessions {
		bytes := s.conn.KernelBytes(s.account.Waits())
		s.account.SetSocket(bytes)
		if bytes > 0 && st.sockets > cfg.QueryMemory/16 {
			s.conn.CapUnsent(cfg.unsentCap())
		}
		total += bytes
	}
	total &^= 1<<20 - 1 // whole MiB, since a report stops all goroutines for a moment
	if total != st.sockets && cfg.NoteSockets != nil {
		cfg.NoteSockets(total - st.sockets)
	}
	st.sockets = total
}

func stuckReaders(sessions []*session) (stuck []stuckReader) {
	for _, s := range sessions {
		if stalled := s.conn.Stalled(); stalled > stuckAfterOverdrawn {
			stuck = append(stuck, stuckReader{session: s, stalled: stalled,
				bytes: readerBytes + s.account.Used(), roleBytes: s.account.Role().Used(), claims: s.claims.Len()})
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
	node, held := st.server.memory, int64(0)
	for _, r := range stuck {
		held += r.bytes
	}
	excess, urgent := node.Excess(held)
	if excess == 0 { // then only those with large entries can be in the way
		excess = node.Awaited()
		stuck = slices.DeleteFunc(stuck, func(r stuckReader) bool { return r.session.account.Borrowed(memory.Read) == 0 })
	}
	slices.SortFunc(stuck, endsBefore)
	for _, r := range stuck {
		if excess <= 0 {
			break
		}
		excess -= r.bytes // also if its time has not come, or a later one would go in its place
		if urgent || r.stalled > stuckAfter {
			r.session.conn.GiveUp(errStuck)
			node.NoteFreed()
		}
	}
}
