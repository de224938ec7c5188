package status

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// NodeSpace is how much free space a node has on its disk.
type NodeSpace struct {
	Node  replication.NodeID
	Known bool // false if it did not answer; then Space is zero
	node.Space
}

// Full reports whether the node takes no new entries.
func (s NodeSpace) Full() bool { return s.Room != node.RoomEnough }

const (
	spaceAge     = 100 * time.Millisecond // how long an answer is reused, so that thousands of refused appends ask once
	spaceTimeout = 250 * time.Millisecond // how long to wait for an answer
)

// spaceSeen is a node's last answer, and when it came.
type spaceSeen struct {
	at replication.Time
	NodeSpace
}

// Spaces returns the disk space of nodes, in their order. It waits only briefly for those
// that do not answer.
func (in *Inspector) Spaces(ctx context.Context, nodes []replication.NodeID) []NodeSpace {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	return in.spacesOf(ctx, nodes, true)
}

// AwaitSpaces is like Spaces, but waits for answers until ctx ends. It ignores the cached failures to answer, since a
// node that was too slow for Spaces may still answer in time here.
func (in *Inspector) AwaitSpaces(ctx context.Context, nodes []replication.NodeID) []NodeSpace {
	return in.spacesOf(ctx, nodes, false)
}

func (in *Inspector) spacesOf(ctx context.Context, nodes []replication.NodeID, reusesFailures bool) []NodeSpace {
	list := make([]NodeSpace, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { list[i] = in.spaceOf(ctx, n, reusesFailures) })
	}
	asking.Wait()
	return list
}

// SpaceHere returns the disk space of this node, as it was last checked.
func (in *Inspector) SpaceHere() node.Space { return in.cfg.Storage.Space() }

// Sized is a storage that can estimate a stream's size on disk.
type Sized interface {
	DiskUsage(replication.StreamID) (uint64, error)
}

// DiskUsage estimates how many bytes a stream's entries take on this node's disk; ok is
// false if this node has no replica, or its storage cannot tell.
func (in *Inspector) DiskUsage(id replication.StreamID) (bytes uint64, ok bool, err error) {
	storage, ok := in.cfg.Storage.(Sized)
	_, hosted := in.Holding(id)
	if !ok || !hosted {
		return 0, false, nil
	}
	if bytes, err = storage.DiskUsage(id); err != nil {
		return 0, false, in.cfg.Failure("disk usage", id, err)
	}
	return bytes, true, nil
}

func (in *Inspector) spaceOf(ctx context.Context, n replication.NodeID, reusesFailures bool) NodeSpace {
	if n == in.cfg.Self {
		return NodeSpace{Node: n, Known: true, Space: in.cfg.Storage.Space()}
	}
	in.mu.Lock()
	seen, ok := in.spaces[n]
	in.mu.Unlock()
	if ok && (seen.Known || reusesFailures) && in.cfg.Clock.Now().Sub(seen.at) < spaceAge {
		return seen.NodeSpace
	}
	space, err := spaceCall.Call(ctx, in.cfg.Peers, n, rpc.None{})
	answer := NodeSpace{Node: n, Known: err == nil, Space: space}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.spaces[n] = spaceSeen{at: in.cfg.Clock.Now(), NodeSpace: answer}
	return answer
}

// spaceCall asks for the space on a node's disk.
var spaceCall = rpc.Declare[rpc.None, node.Space]("engine/space", rpc.Empty, codeSpace)

func codeSpace(c *rpc.Coder, s *node.Space) {
	rpc.Word(c, &s.Free)
	rpc.Word(c, &s.Total)
	rpc.Word(c, &s.Reserve)
	rpc.Fixed(c, &s.Room)
	if s.Room > node.RoomNone {
		c.Fail(fmt.Errorf("unknown room %d on a disk", s.Room))
	}
}

func (in *Inspector) serveSpace(context.Context, rpc.None) node.Space { return in.SpaceHere() }
