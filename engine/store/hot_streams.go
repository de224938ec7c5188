package store

import (
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/replication"
)

// hotStreams finds the streams that receive many bytes. Their entries get tables and blob files of
// their own, which a trim frees without a compaction or a rewrite. The other streams share
// files, since many small ones cost more than they save.
type hotStreams struct {
	window  int // counting restarts after this many bytes of all streams: the size of a memtable
	hotAt   int // bytes of one window that make a stream hot
	counted int
	bytes   map[replication.StreamID]int
	streams atomic.Pointer[[]replication.StreamID] // ascending
	exist   atomic.Bool                            // a stream is hot, or will be at the end of this window
}

func newHotStreams(c Config) *hotStreams {
	b := &hotStreams{window: int(c.MemTableBytes), hotAt: int(c.FileBytes / 8), bytes: make(map[replication.StreamID]int)}
	b.streams.Store(new([]replication.StreamID))
	return b
}

// written counts bytes written to a stream. Calls must not overlap.
func (b *hotStreams) written(stream replication.StreamID, bytes int) {
	b.bytes[stream] += bytes
	b.counted += bytes
	if b.bytes[stream] >= b.hotAt {
		b.exist.Store(true)
	}
	if b.counted < b.window {
		return
	}
	var streams []replication.StreamID
	for stream, bytes := range b.bytes {
		if bytes >= b.hotAt {
			streams = append(streams, stream)
		}
	}
	slices.Sort(streams)
	b.streams.Store(&streams)
	b.exist.Store(len(streams) > 0)
	clear(b.bytes)
	b.counted = 0
}

// tableEnd returns the stream before which a table must end, if the table begins with entries of the stream from. It
// returns 0 if there is no limit. Any goroutine may call it.
func (b *hotStreams) tableEnd(from replication.StreamID) replication.StreamID {
	streams := *b.streams.Load()
	i, found := slices.BinarySearch(streams, from)
	switch {
	case found:
		return from + 1
	case i < len(streams):
		return streams[i]
	}
	return 0
}
