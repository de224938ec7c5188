package explore

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/replication"
)

// inputKind is the kind of an input to one part of a world. A world is one state of the whole cluster, and its parts
// include the nodes and the claims (see doc.go). In the comments below, arg is the field of that name in input.
type inputKind uint8

const (
	inDeliver   inputKind = iota // the message with the number arg arrives
	inTimer                      // the part's next timer fires
	inClock                      // the part's clock is set to tick arg
	inSync                       // the first arg pending writes of a node become durable
	inCrash                      // a node crashes; its first arg pending writes survive
	inPropose                    // a claim's owner appends its next group
	inRelease                    // a claim's owner gives the lease back
	inTrim                       // a claim's owner trims all committed entries
	inDie                        // a claim's node dies for good
	inBegin                      // a claim begins; arg has the tick and the configuration
	inConfigure                  // the part hears of configuration arg
)

type input struct {
	kind inputKind
	arg  uint32
}

// effect is the result of an input to a part.
type effect struct {
	next    uint32   // the number of the part's new state
	sends   []uint32 // the numbers of the messages that the part sends
	denied  uint64   // bit set of groups that were answered as not applied
	acked   replication.EntryID
	failure *Failure
}

// memo stores the effects of inputs on one state of a part. The protocol's state machines are pure functions, so no
// effect has to be computed twice. Deliveries are the most frequent inputs. Their effects are indexed by the message's
// number among the messages for the same receiver.
type memo struct {
	delivered atomic.Pointer[[]atomic.Pointer[effect]]
	mu        sync.Mutex
	others    map[input]*effect
}

func (m *memo) delivery(number int, work func() *effect) *effect {
	known := m.delivered.Load()
	if known != nil && number < len(*known) {
		if e := (*known)[number].Load(); e != nil {
			return e
		}
	}
	e := work()
	m.mu.Lock()
	defer m.mu.Unlock()
	if known = m.delivered.Load(); known == nil || number >= len(*known) {
		longer := make([]atomic.Pointer[effect], number+number/4+8)
		if known != nil {
			for i := range *known {
				longer[i].Store((*known)[i].Load())
			}
		}
		known = &longer
		m.delivered.Store(known)
	}
	(*known)[number].Store(e)
	return e
}

func (m *memo) other(in input, work func() *effect) *effect {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.others[in]
	if e == nil {
		if m.others == nil {
			m.others = map[input]*effect{}
		}
		e = work()
		m.others[in] = e
	}
	return e
}

// of returns the effect of an input on the part that m belongs to.
func (x *explorer) of(m *memo, in input, work func() *effect) *effect {
	if in.kind == inDeliver {
		return m.delivery(x.messages.get(in.arg).number, work)
	}
	return m.other(in, work)
}

// onNode returns the effect of an input on node i, whose state has the number id.
func (x *explorer) onNode(i int, id uint32, in input) *effect {
	before := x.nodes.get(id)
	return x.of(&before.memo, in, func() (e *effect) {
		defer assertions(&e)
		x.worked.Add(1)
		n := clone(before.node)
		sends, f := x.stepNode(i, n, in)
		if f == nil {
			f = before.check(n, sends)
		}
		if f == nil && digestOf(before.node) != before.digest {
			f = failed(CheckValues, "a replica has changed data that it had handed over")
		}
		return &effect{next: x.putNode(n), sends: x.putMessages(sends), failure: f}
	})
}

func (x *explorer) stepNode(i int, n *node, in input) (sends []replication.Envelope, f *Failure) {
	switch in.kind {
	case inDeliver:
		sends = n.step(replication.Received{Envelope: x.messages.get(in.arg).Envelope})
	case inTimer:
		sends = n.fire()
	case inClock:
		n.now = x.nodeTime(in.arg)
		return nil, nil
	case inSync:
		sends = n.sync(int(in.arg))
	case inCrash:
		n.restart(x, i, int(in.arg))
	case inConfigure:
		n.config = int(in.arg)
		sends = n.step(replication.Configure{Config: x.configs[in.arg]})
	}
	if !x.scope.Clock.shared() {
		var more []replication.Envelope
		more, f = n.settle()
		sends = append(sends, more...)
	}
	if x.renumbers {
		n.renumber()
	}
	return sends, f
}

// onClaim returns the effect of an input on claim i, whose state has the number id.
func (x *explorer) onClaim(i int, id uint32, in input) *effect {
	before := x.claims.get(id)
	return x.of(&before.memo, in, func() (e *effect) {
		defer assertions(&e)
		x.worked.Add(1)
		c := clone(before.claim)
		o, f := x.stepClaim(i, c, in)
		if f == nil && digestOf(before.claim) != before.digest {
			f = failed(CheckValues, "a writer has changed data that it had handed over")
		}
		return &effect{next: x.putClaim(c), sends: x.putMessages(o.sends), denied: o.denied, acked: o.acked, failure: f}
	})
}

func (x *explorer) stepClaim(i int, c *claim, in input) (outcome, *Failure) {
	switch in.kind {
	case inDeliver:
		return c.step(replication.Received{Envelope: x.messages.get(in.arg).Envelope}, i)
	case inTimer:
		c.now = max(c.now, c.writer.Deadline())
		return c.step(replication.Tick{}, i)
	case inClock:
		c.now = x.claimTime(in.arg)
		return outcome{}, nil
	case inPropose:
		return c.propose(x.scope.Claims[i], i)
	case inRelease:
		c.released = true
		return c.step(replication.Close{Release: true}, i)
	case inDie:
		return c.step(replication.Close{}, i)
	case inConfigure:
		c.config = int(in.arg)
		return c.step(replication.Configure{Config: x.configs[in.arg]}, i)
	case inTrim:
		c.trimmed = true
		return c.step(replication.TrimTo{First: c.writer.Commit() + 1}, i)
	}
	panic(fmt.Sprintf("input %d is not for a claim", in.kind))
}

// begin returns the effect of claim i's first Tick, in a configuration.
func (x *explorer) begin(i, config int, tick uint32) *effect {
	return x.begun[i].other(input{inBegin, tick<<8 | uint32(config)}, func() (e *effect) {
		defer assertions(&e)
		c := x.newClaim(i, config)
		if x.scope.Clock.shared() {
			c.now = x.claimTime(tick)
		}
		o, f := c.step(replication.Tick{}, i)
		return &effect{next: x.putClaim(c), sends: x.putMessages(o.sends), failure: f}
	})
}

// assertions must be deferred. If a state machine panics because of a broken invariant, assertions sets *e to an effect
// that reports the failure.
func assertions(e **effect) {
	switch v := recover().(type) {
	case nil:
	case replication.Violation:
		*e = &effect{failure: failed(CheckAssertion, "%v", v)}
	default:
		panic(v)
	}
}

func (x *explorer) putNode(n *node) uint32 {
	d := digestOf(n)
	return x.nodes.put(d, func() *nodePart {
		p := newNodePart(n, d)
		if len(x.configs) > 1 {
			p.report = clone(n).report()
		}
		return p
	})
}

// putClaim stores a claim. An ended claim takes no more input, so all claims that have ended in the same way count as
// one state.
func (x *explorer) putClaim(c *claim) uint32 {
	d := digestOf(c)
	if c.ended() {
		d = digestOf(c.writer.Phase())
	}
	return x.claims.put(d, func() *claimPart { return newClaimPart(c, d) })
}

func (x *explorer) putMessages(sends []replication.Envelope) []uint32 {
	ids := make([]uint32, 0, len(sends))
	for _, e := range sends {
		ids = append(ids, x.messages.put(digestOf(e), func() *parcel { return x.newParcel(e) }))
	}
	return ids
}
