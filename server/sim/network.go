package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/replication/node"
)

// network connects the simulated nodes. It may lose messages of the replication protocol. Calls behave like TCP
// instead: data for a blocked link are sent again until the connection times out.
type network struct {
	world      *world
	departures departures

	mu      sync.Mutex            // guards the rest
	links   [][]link              // indexed by the sending and the receiving host
	changed chan struct{}         // see Changed
	muted   []replication.Message // messages of these types are lost
	reset   time.Duration         // see resetNext
	jams    []jam                 // the jams that are long enough to affect a lease
}

type link struct {
	cuts int       // number of faults that block it
	cut  time.Time // when the first of them began
	last time.Time // arrival time of the last message

	sent  time.Duration     // when the last message was sent
	kinds map[string]uint64 // how many of each kind were sent at that instant

	busy    time.Time // when its buffer is empty: see bandwidth.go
	carried int       // bytes
}

const (
	// deadTime is the timeout of a connection without an answer.
	deadTime = 10 * time.Second
	// sendAgain is the interval at which data for a blocked link are sent again.
	sendAgain = 300 * time.Millisecond
)

func newNetwork(w *world, hosts int) *network {
	n := &network{world: w, changed: make(chan struct{})}
	n.departures.waiting = make(map[time.Time][]departure)
	for range hosts {
		n.links = append(n.links, make([]link, hosts))
	}
	return n
}

// cut adds one block to a link, or removes one. The last argument is 1 or -1.
func (n *network) cut(from, to int, by int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &n.links[from][to]
	if l.cuts == 0 {
		l.cut = time.Now()
	}
	l.cuts += by
	if l.cuts == 0 && time.Since(l.cut) >= silentFor {
		n.notifyChangedLocked()
	}
}

// clear removes all blocks of a link.
func (n *network) clear(from, to int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[from][to].cuts = 0
}

// mute drops all messages that have the same type as one of the arguments, and no other messages.
func (n *network) mute(kinds ...replication.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.muted = kinds
}

func (n *network) mutes(m replication.Message) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.muted, func(kind replication.Message) bool { return reflect.TypeOf(kind) == reflect.TypeOf(m) })
}

// quiet returns a time by which everything sent so far will have arrived, provided that the network is mended.
func (n *network) quiet() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	last := time.Now()
	for _, links := range n.links {
		for _, l := range links {
			last = later(last, l.last)
		}
	}
	return last.Add(2 * sendAgain)
}

// mend ends message loss and long delays for good.
func (n *network) mend() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.world.weights.spikes, n.world.weights.loss = 0, 0
}

// way decides the fate of a message that is sent now. d is its delay, lost is true if this transmission is lost, and
// ok is false if the link is blocked.
//
// The random numbers depend on the message's kind, and not on how many other kinds are sent at this instant. That
// number is not repeatable: a goroutine that finds both its context ended and a timer expired may or may not make one
// more call.
func (n *network) way(from, to *host, kind string) (d time.Duration, lost, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l, weights := &n.links[from.index][to.index], &n.world.weights
	if l.cuts > 0 {
		return 0, true, false
	}
	if now := n.world.now(); now != l.sent || l.kinds == nil {
		l.sent, l.kinds = now, make(map[string]uint64)
	}
	l.kinds[kind]++
	r := n.world.chance(forFrames, uint64(from.index), uint64(to.index), uint64(l.sent), sumOf(kind), l.kinds[kind])
	d = between(r, weights.delay/10, weights.delay)
	if weights.trip != nil {
		d = weights.trip(from.index, to.index) / 2
	}
	if s := n.world.slowness.Load(); s != nil {
		d = between(r, s.Delay/2, s.Delay)
	}
	if r.Float64() < weights.spikes {
		d += about(r, 50*weights.delay)
	}
	at := later(l.busy, time.Now().Add(-departAfter)).Add(d) // the delay counts from the instant of sending
	if weights.inOrder && !at.After(l.last) {
		at = l.last.Add(nextFrameGap)
	}
	l.last = later(l.last, at)
	return time.Until(at), r.Float64() < weights.loss, true
}

// arrive calls f after d, or at the end of the host's pause if that is later.
func (h *host) arrive(d time.Duration, f func()) {
	time.AfterFunc(d, func() {
		h.sleepPaused()
		f()
	})
}

// connection delivers something over a simulated connection, and sends it again after a loss. It calls the function
// arrived on delivery, or the function broken after a timeout. The parameters kind and content set the fields of the
// departure.
func (n *network) connection(from, to *host, kind string, content []byte, arrived, broken func()) {
	began := time.Now()
	var leave func()
	try := func() { n.departures.add(departure{from, to, kind, content, leave}) }
	leave = func() {
		d, lost, ok := n.way(from, to, kind)
		switch {
		case ok && !lost:
			to.arrive(d, arrived)
		case time.Since(began) > deadTime:
			broken()
		default:
			time.AfterFunc(sendAgain+d, try)
		}
	}
	if d := from.asleep(); d > 0 {
		time.AfterFunc(d, try)
		return
	}
	try()
}

// Send implements node.Transport. Messages that are sent to the same node at one instant form one frame.
func (p *process) Send(envelopes []replication.Envelope) {
	if p.over.Err() != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.unsent) == 0 {
		p.host.world.net.departures.add(departure{from: p.host, to: p.host, leave: p.sendFrames})
	}
	p.unsent = append(p.unsent, envelopes...)
}

// sendFrames sends the messages of one instant. Messages keep their order only within each stream.
func (p *process) sendFrames() {
	p.mu.Lock()
	w, envelopes := p.host.world, p.unsent
	p.unsent = nil
	p.mu.Unlock()
	slices.SortStableFunc(envelopes, func(a, b replication.Envelope) int { return cmp.Compare(a.Stream, b.Stream) })
	for _, to := range w.hosts {
		var frame []replication.Envelope
		for i := range envelopes {
			if envelopes[i].To == to.self.ID && !p.holdsBack(envelopes[i], to) {
				frame = append(frame, envelopes[i])
			}
		}
		if len(frame) == 0 {
			continue
		}
		if w.weights.bandwidth.link > 0 {
			p.sendInLanes(to, frame)
			continue
		}
		d, lost, _ := w.net.way(p.host, to, "frame")
		if w.options.Logs {
			w.tell("  %s to %s in %v, lost %t: %v", p, to, d, lost, frame)
		}
		if lost {
			continue
		}
		sent := w.now()
		to.arrive(d+p.host.asleep(), func() {
			if at, recovered := w.history.catalogRecovered(); !recovered || sent > at { // no connection outlasts walle recover
				to.deliver(frame)
			}
		})
	}
}

// holdsBack reports whether a fault intercepts a message, so that the caller must not send it. A muted message is
// lost. A Fetch from a slowed host is changed to ask for fewer entries, and is delivered late.
func (p *process) holdsBack(env replication.Envelope, to *host) bool {
	h := p.host
	h.mu.Lock()
	slow := h.fetch
	h.mu.Unlock()
	m, fetches := env.Msg.(replication.Fetch)
	if !fetches || !env.Claim.IsZero() || slow == 0 {
		return h.world.net.mutes(env.Msg)
	}
	if d, lost, _ := h.world.net.way(h, to, "fetch"); !lost && slow != stalled {
		m.MaxBytes = 100
		env.Msg = m
		to.arrive(d+slow, func() { to.deliver([]replication.Envelope{env}) })
	}
	return true
}

func (h *host) deliver(frame []replication.Envelope) {
	if p := h.running(); p != nil {
		if e, _ := p.parts(); e != nil {
			e.Deliver(frame)
		}
	}
}

// errBroken means that a connection broke, and that it is unknown what the other node did.
var errBroken = errors.New("the connection broke")

// errRefused is the error of a call to a host without a process.
var errRefused = fmt.Errorf("%w: connection refused", grpcnet.ErrNotSent)

// answer is the result of a call.
type answer[T any] struct {
	value T
	err   error
}

// ask sends a request to another node, and waits for the answer.
func ask[T any](
	ctx context.Context, p *process, id replication.NodeID, method string, request []byte,
	serve func(context.Context, *process) (T, error),
) (T, error) {
	net, to := p.host.world.net, p.host.world.hostOf(id)
	answers := make(chan answer[T], 1)
	var none T
	tell := func(a answer[T]) {
		select {
		case answers <- a:
		default: // there is an answer already, or the connection broke
		}
	}
	broken := func() { tell(answer[T]{none, errBroken}) }
	back := func(a answer[T]) { net.connection(to, p.host, "reply to "+method, request, func() { tell(a) }, broken) }
	if p.over.Err() != nil {
		return none, errRefused
	}
	if err := ctx.Err(); err != nil {
		return none, err
	}
	net.connection(p.host, to, method, request, func() {
		at := to.running()
		if at == nil {
			back(answer[T]{none, errRefused})
			return
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(at.over, func() { cancel(); back(answer[T]{none, errBroken}) })()
		value, err := serve(ctx, at)
		if at.over.Err() == nil {
			back(answer[T]{value, sent(err)})
		}
	}, broken)
	select {
	case a := <-answers:
		return a.value, a.err
	case <-ctx.Done():
	case <-p.over.Done():
	}
	if p.over.Err() != nil { // a crash ends both contexts, and select would choose one at random
		return none, errBroken
	}
	return none, ctx.Err()
}

// sent returns the error of a handler as the caller receives it.
func sent(err error) error {
	var e *grpcnet.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		return e
	}
	return &grpcnet.Error{Message: err.Error()}
}

// Call implements the Peers of engine and catalog.
func (p *process) Call(ctx context.Context, to replication.NodeID, method string, body []byte) ([]byte, error) {
	w := p.host.world
	w.net.occupy(p.host, w.hostOf(to), len(body))
	out, err := ask(ctx, p, to, method, body, func(ctx context.Context, at *process) ([]byte, error) {
		out, err := engine.Answer(ctx, &at.calls, method, body)
		return out, cmp.Or(err, w.net.carryReply(ctx, at.host, p.host, len(out)))
	})
	if err != nil {
		return nil, fmt.Errorf("call %q of %v: %w", method, to, err)
	}
	return out, nil
}

// Scan implements engine.Peers. All entries arrive at once.
func (p *process) Scan(ctx context.Context, to replication.NodeID, req node.ScanRequest) (node.Scanner, error) {
	s := &scanner{done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.entries, s.err = ask(ctx, p, to, "scan", fmt.Append(nil, req.Stream, req.From, req.To), func(ctx context.Context, at *process) ([]replication.Entry, error) {
			entries, err := at.serveScan(ctx, req)
			w := p.host.world
			if err := w.net.carryReply(ctx, at.host, p.host, w.weights.bandwidth.sizeOf(req.Stream, entries...)); err != nil {
				return nil, err
			}
			return entries, err
		})
	}()
	return s, nil
}

func (p *process) serveScan(ctx context.Context, req node.ScanRequest) (entries []replication.Entry, err error) {
	e, _ := p.parts()
	if e == nil {
		return nil, rpc.ErrStarting
	}
	err = e.ServeScan(ctx, req, func(e *replication.Entry) error {
		copied := *e
		copied.Data = slices.Clone(e.Data)
		entries = append(entries, copied)
		return nil
	})
	return entries, err
}

// scanner is a scan of another node.
type scanner struct {
	done    chan struct{} // closed when the entries have arrived
	entries []replication.Entry
	err     error
	next    int
}

func (s *scanner) Next() bool {
	<-s.done
	s.next++
	return s.next <= len(s.entries)
}

func (s *scanner) Entry() *replication.Entry { return &s.entries[s.next-1] }
func (s *scanner) Close() error              { return nil }
func (s *scanner) Err() error {
	<-s.done
	return s.err
}
