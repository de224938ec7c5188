package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/replication/node"
)

// bandwidth holds the speeds of links and disks. With the zero value, transfers take no time.
type bandwidth struct {
	// Bytes a second; all connections in one direction of a link share the link's rate and its unlimited buffer.
	link, disk int
	// ballast is added to the nominal size of one entry in eight. It simulates large entries without using their
	// memory.
	ballast int
}

// megabit is 1 Mbit/s in bytes a second.
const megabit = 125_000

// throttle limits the run's bandwidth. Messages then travel in lanes (lane.go), which lose messages only when a
// connection breaks.
func (w *weights) throttle(r *rand.Rand) {
	w.bandwidth = bandwidth{link: 10 * megabit << r.IntN(3), disk: 10e6 << r.IntN(5), ballast: 64 << 10 << r.IntN(5)}
	w.inOrder, w.loss, w.spikes = true, 0, 0
}

// jam is a period for which bytes waited in the buffer of a link.
type jam struct{ from, to time.Duration }

// outlasts reports whether a busy link may have cost a writer its lease while s ran. That takes bytes that waited
// in a buffer for half of the lease. The transport limits such waits to about 100 ms, so a busy link never excuses the
// loss of a lease of 250 ms or more.
func (n *network) outlasts(lease time.Duration, s *statement) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return lease < 250*time.Millisecond && slices.ContainsFunc(n.jams, func(j jam) bool {
		return j.to-j.from >= lease/2 && j.from <= s.ended.at && s.began.at <= j.to
	})
}

func timeFor(bytes, rate int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(rate)
}

// sizeOf returns how many bytes some entries take on a link or a disk.
func (b bandwidth) sizeOf(stream replication.StreamID, entries ...replication.Entry) (bytes int) {
	for _, e := range entries {
		bytes += e.Size()
		if e.Sum%8 == 0 && node.StreamOf(stream) != replication.SystemStream && parsePayload(e.Data).statement != 0 {
			bytes += b.ballast
		}
	}
	return bytes
}

// writeTime is how long a disk needs for the entries of writes.
func (b bandwidth) writeTime(writes []replication.Write) (d time.Duration) {
	for i := range writes {
		d += timeFor(b.sizeOf(writes[i].Stream, writes[i].Entries...), b.disk)
	}
	return d
}

// transferTime returns how long a link needs to carry every entry that was ever written to a stream.
func (w *world) transferTime(stream replication.StreamID) time.Duration {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	b, bytes := w.weights.bandwidth, 0
	for _, r := range w.ledger.records {
		if r.stream == stream {
			bytes += b.sizeOf(stream, r.Entry)
		}
	}
	return timeFor(bytes, b.link)
}

// occupy puts bytes into the buffer of a link. Until the link has carried them, they delay everything that is sent
// later.
func (n *network) occupy(from, to *host, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &n.links[from.index][to.index]
	l.busy = later(l.busy, time.Now()).Add(timeFor(bytes, n.world.weights.bandwidth.link))
	l.carried += bytes
	if time.Until(l.busy) >= leaseStep/2 {
		n.jams = append(n.jams, jam{n.world.now(), l.busy.Sub(n.world.began)})
	}
}

// carryReply waits until all but the last part of a reply have arrived. Like grpcnet, it reports each part to the
// caller's context as progress.
func (n *network) carryReply(ctx context.Context, from, to *host, bytes int) error {
	for ; n.world.weights.bandwidth.link > 0 && bytes > grpcnet.ReplyPart; bytes -= grpcnet.ReplyPart {
		arrived := make(chan error, 1)
		n.occupy(from, to, grpcnet.ReplyPart)
		n.connection(from, to, "part of a reply", nil, func() { arrived <- nil }, func() { arrived <- errBroken })
		select {
		case err := <-arrived:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		progress.Report(ctx)
	}
	n.occupy(from, to, bytes)
	return nil
}
