package session

import (
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// followedStreams are the streams whose commits a session waits for, by a tail or by LISTEN. A node that is cut off from
// a stream's majority hears of no commits, so the stream would look idle. The session then warns its client once, and
// sends no heartbeats. Any goroutine may call the methods.
type followedStreams struct {
	out *Output // used only to send notices

	mu      sync.Mutex // guards streams
	streams map[replication.StreamID]*followedStream
}

type followedStream struct {
	followers int
	warns     bool // the client wants to receive warnings
	cutOff    bool // the node was cut off at the last check
}

// add counts a follower of a stream, until the method remove is called.
func (f *followedStreams) add(id replication.StreamID, warns bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streams == nil {
		f.streams = make(map[replication.StreamID]*followedStream)
	}
	if f.streams[id] == nil {
		f.streams[id] = new(followedStream)
	}
	f.streams[id].followers++
	f.streams[id].warns = warns
}

func (f *followedStreams) remove(id replication.StreamID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams[id].followers--
	if f.streams[id].followers == 0 {
		delete(f.streams, id)
	}
}

// checkReach reports whether this node is connected to a majority of each stream. It warns the client about the streams
// whose majority has become unreachable since the last check, and sends nothing to other nodes.
func (f *followedStreams) checkReach() (reachesAll bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	reachesAll = true
	cfg := &f.out.node.cfg
	for id, stream := range f.streams {
		desc, exists := cfg.Catalog.Snapshot().StreamByID(id)
		cutOff := exists && !desc.Config.Majority(cfg.Alive)
		if cutOff && !stream.cutOff && stream.warns {
			f.out.Notify("WARNING", warnCutOff(cfg.Node, desc.Name))
		}
		stream.cutOff, reachesAll = cutOff, reachesAll && !cutOff
	}
	return reachesAll
}

func warnCutOff(node, stream string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.Warning, "node \"%s\" does not reach a majority of stream \"%s\"", node, stream).
		WithDetail("New entries may be committed that this session gets only when the node reaches a majority again.").
		WithHint("Wait, or continue on another node. walle.replicas shows which members answer.")
}
