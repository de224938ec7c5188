package sim

import (
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/outflow"
)

// The type bandwidth makes a world in which bytes take time: its links have a bandwidth, and its disks a rate.
// Messages pass through the queues of the real transport, and are lost only when a connection breaks. To save memory,
// the entries stay small, and each of their bytes stands for many bytes.
type bandwidth struct {
	world    *world
	scale    int     // how many bytes on a link or a disk one byte of an entry stands for
	diskRate float64 // bytes a second
	wires    [maxHosts][maxHosts]wire
	traffic  traffic
}

// wire is one direction of a link.
type wire struct {
	rate       float64 // bytes a second
	busyUntil  instant
	live, bulk *connection
}

// connection joins two hosts. It breaks when either host crashes.
type connection struct {
	from, to *host
	lives    [2]int32
	broken   bool
	queue    *outflow.Queue
}

const (
	megabit = 1e6 / 8
	// headerBytes is the size of a message without its entries.
	headerBytes = 50
)

// newBandwidth returns nil for most seeds.
func newBandwidth(w *world) *bandwidth {
	o := w.options
	r := rand.New(rand.NewPCG(o.Seed, 0x736c6f77))
	drawn := r.IntN(6) == 0 && o.Seed > plainSeeds && o.Storage == nil
	if !(drawn || o.Slow) || w.forgetter != nil {
		return nil
	}
	largestGroup := int(logFloat(r, 200<<10, 16<<20))
	b := &bandwidth{world: w, scale: largestGroup / w.weights.group(), diskRate: logFloat(r, 10e6, 500e6)}
	for from := range maxHosts {
		for to := range from {
			rate := logFloat(r, 5, 100) * megabit
			b.wires[from][to].rate, b.wires[to][from].rate = rate, rate
		}
	}

	// Scale the timing of clients and faults to the time that these transfers take.
	x := &w.weights
	x.limits = b.defaultLimits()
	x.delayMax = logBetween(r, x.delayMax, 50*time.Millisecond)
	x.pace, x.patience = logBetween(r, 100*time.Millisecond, 2*time.Second), time.Minute
	x.faultEvery, x.outageMax = logBetween(r, time.Second, 20*time.Second), logBetween(r, time.Second, 20*time.Second)
	x.on &^= FaultWild
	x.skew = min(x.skew, 0.11)
	for i := range x.leases {
		x.leases[i] = between(r, 2*time.Second, 4*time.Second)
	}
	if w.mover != nil {
		w.mover.every = logBetween(r, 200*time.Millisecond, 2*time.Second)
	}
	return b
}

// defaultLimits returns the limits of a real node, scaled down like the entries.
func (b *bandwidth) defaultLimits() replication.Limits {
	mib := 1 << 20 / b.scale
	return replication.Limits{Window: 16 * mib, Keep: 32 * mib, Peer: 32 * mib, Batch: mib}
}

// sizeOf returns how many simulated bytes the given entries stand for.
func (b *bandwidth) sizeOf(entries []replication.Entry) (bytes int) {
	for i := range entries {
		bytes += entries[i].Size() * b.scale
	}
	return bytes
}

func timeFor(bytes int, rate float64) time.Duration {
	return time.Duration(float64(bytes) / rate * float64(time.Second))
}

// writeTime is how long a disk needs for the bytes of writes.
func (b *bandwidth) writeTime(writes []replication.Write) (d time.Duration) {
	for i := 0; b != nil && i < len(writes); i++ {
		d += timeFor(b.sizeOf(writes[i].Entries), b.diskRate)
	}
	return d
}

// readTime limits the read r to one scaled-down batch, and returns how long the disk of h needs for that read.
func (b *bandwidth) readTime(h *host, r *replication.Read) time.Duration {
	if b == nil {
		return 0
	}
	r.MaxBytes = min(r.MaxBytes, b.world.weights.limits.Batch)
	return timeFor(b.sizeOf(h.disk.read(*r).Entries), b.diskRate)
}

// send queues a message for another host.
func (b *bandwidth) send(from, to *host, e replication.Envelope) {
	wire := &b.wires[from.index][to.index]
	lane := &wire.live
	if outflow.IsBackfill(&e) {
		lane = &wire.bulk
	}
	if *lane == nil || !b.works(*lane) {
		queue := outflow.New(outflow.Config{ControlBytes: 8 << 20, DataBytes: 48 << 20, FrameBytes: 256 << 10})
		queue.SetRoundTrip(2 * b.world.weights.delayMax)
		*lane = &connection{from: from, to: to, lives: [2]int32{from.life, to.life}, queue: queue}
	}
	(*lane).queue.Put(&e, headerBytes+b.sizeOf(replication.EntriesOf(e.Msg)))
	b.flush(*lane)
}

// The method works reports whether c still carries frames.
func (b *bandwidth) works(c *connection) bool {
	w, from, to := b.world, c.from.index, c.to.index
	cut := w.link(from, to).cut > 0 || w.link(to, from).cut > 0
	c.broken = c.broken || cut || !c.to.up || c.lives != [2]int32{c.from.life, c.to.life}
	return !c.broken
}

// disconnect breaks all connections, as a restart of all nodes does.
func (b *bandwidth) disconnect() {
	for from := 0; b != nil && from < maxHosts; from++ {
		for _, wire := range b.wires[from] {
			for _, c := range []*connection{wire.live, wire.bulk} {
				if c != nil {
					c.broken = true
				}
			}
		}
	}
}

// flush sends the frames that the queue of c allows.
func (b *bandwidth) flush(c *connection) {
	for b.works(c) {
		var frame outflow.Frame
		c.queue.Take(replication.Time(b.world.now), &frame)
		if len(frame.Messages) == 0 {
			return
		}
		b.carry(c, &b.wires[c.from.index][c.to.index], frame.Bytes, func() { b.arrive(c, frame) })
	}
}

// carry puts bytes of c on a wire, whose buffer has no limit.
func (b *bandwidth) carry(c *connection, wire *wire, bytes int, arrived func()) {
	w := b.world
	wire.busyUntil = max(wire.busyUntil, w.now) + instant(timeFor(bytes, wire.rate))
	w.scheduleAt(wire.busyUntil+instant(w.weights.delayMax), event{kind: eventFrame, host: -1, arrived: func() {
		if b.works(c) {
			arrived()
		}
	}})
}

// arrive delivers the messages of a frame, and confirms it.
func (b *bandwidth) arrive(c *connection, frame outflow.Frame) {
	for _, e := range frame.Messages {
		piece, isPiece := e.Msg.(outflow.Piece)
		if isPiece {
			e.Msg = piece.Of
		}
		last := piece.To == piece.Size
		b.count(c.to, &e, last)
		if last && e.Msg != nil {
			b.deliver(c.to, e)
		}
	}
	if frame.Ask == 0 {
		return
	}
	b.carry(c, &b.wires[c.to.index][c.from.index], headerBytes, func() {
		for _, notice := range c.queue.Confirm(replication.Time(b.world.now), frame.Ask) {
			b.deliver(c.from, notice)
		}
		b.flush(c)
	})
}

func (b *bandwidth) deliver(to *host, e replication.Envelope) {
	kind := kindOf(e.Msg)
	if kind == messageUnderway {
		b.world.coverage.Sent[kind]++
		b.traffic.noticedAt = b.world.now
	}
	b.world.schedule(0, event{
		kind: eventDeliver, host: int32(to.index), life: to.life, ref: uint64(kind), envelope: &parcel{envelope: e},
	})
}
