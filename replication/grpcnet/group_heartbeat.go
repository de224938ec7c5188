package grpcnet

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// groupHeartbeat is a message of the first release. It renewed the idle leases of many streams at once, if both nodes
// had agreed on the set of streams. This release never agrees, and renews each lease by an Append. But a node that
// has just been upgraded may still be sent a groupHeartbeat. Its reply names an agreement that never existed, which
// makes the sender fall back to Appends.
type groupHeartbeat struct {
	Writers uint64 // identifies the sender's half of the agreement
	SentAt  replication.Time
}

// groupHeartbeatReply answers groupHeartbeat.
type groupHeartbeatReply groupHeartbeat

func (groupHeartbeat) IsRequest() bool      { return true }
func (groupHeartbeatReply) IsRequest() bool { return false }
func (m groupHeartbeat) String() string     { return fmt.Sprintf("groupHeartbeat{%d}", m.Writers) }
func (m groupHeartbeatReply) String() string {
	return fmt.Sprintf("groupHeartbeatReply{%d}", m.Writers)
}

// reserved codes n words that only the first release uses.
func reserved(c *coder, n int) {
	for range n {
		var zero uint64
		word(c, &zero)
	}
}
