package sim

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// errHungUp is the error of a client whose node is gone.
var errHungUp = errors.New("the server closed the connection unexpectedly")

// client.do runs a statement, and waits until the statement ends or the node stops.
func (c *client) do(s *statement, f func(context.Context, *statement) (state.Desc, error)) {
	in := c.session
	p := in.process
	s.client, s.node = c.number, p.String()
	c.world.begin(s)
	ran := *s
	var d state.Desc
	var err error
	ended := c.world.calls.start(s, func() {
		ctx, cancel := c.withTimeout(&ran, p.serving)
		defer cancel()
		d, err = f(ctx, &ran)
		err = in.told(err)
	})
	select {
	case <-ended:
	case <-p.over.Done():
	}
	c.hear(p, s)
	if p.over.Err() != nil { // the statement may still run, but no answer comes
		c.world.history.end(s, errHungUp, c.world.now())
		return
	}
	if _, ok := errors.AsType[*catalog.UnheardError](err); ok { // a warning: the change has been made
		s.unheard, err = true, nil
	}
	s.stream, s.entries, s.term, s.writer = madeBy(d), ran.entries, ran.term, ran.writer
	s.kept = ran.kept
	s.independent = d.Independent == state.On
	c.world.history.end(s, err, c.world.now())
	c.follow(s)
}

// hear waits for the delay of an answer, or of the news that the connection is gone. Each statement has a different
// delay, so that two clients with answers at the same time continue one after the other.
func (c *client) hear(p *process, s *statement) {
	if p.over.Err() == nil {
		p.host.sleepPaused()
	}
	time.Sleep(between(c.world.chance(forAnswers, uint64(s.number)), 0, c.world.weights.delay/10))
}

// withTimeout gives some statements a timeout. A claim by a client that holds another claim
// always has one, or two clients could wait for each other without end.
func (c *client) withTimeout(s *statement, ctx context.Context) (context.Context, context.CancelFunc) {
	if c.timeout > 0 {
		return context.WithTimeout(ctx, c.timeout)
	}
	if c.patient || s.number%3 > 0 && (s.verb != claim || c.session.claims.Len() == 0) {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Duration(s.number%7+1)*time.Second)
}

// Each stream is identified by its lease: a multiple of leaseStep, plus as many
// microseconds as the number of the statement that created it.
const leaseStep = 100 * time.Millisecond

const (
	maxAge      = 5 * time.Second // the longest retention age of any stream
	retainEvery = time.Second     // see control.Config
)

func madeBy(d state.Desc) int { return int(d.Lease % leaseStep / time.Microsecond) }

func (c *client) create() {
	members, lease := c.members(), time.Duration(1+c.random.IntN(20))*leaseStep
	limit, local := c.retention(), c.localLimits()
	c.do(&statement{verb: create, name: c.name, age: limit.Age}, func(ctx context.Context, s *statement) (state.Desc, error) {
		req := c.world.withFurtherKey(c.world.share(state.CreateRequest{
			Name: s.name, Members: members, Schema: c.world.schema(),
			Options: state.Options{Lease: lease + time.Duration(s.number)*time.Microsecond, Retention: limit, Local: local,
				Independent: c.independence(s.number)},
		}, s.number))
		return c.world.byDetour(ctx, c.session, s.number, s.name, func(st *catalog.Statements, name string) (state.Desc, error) {
			req.Name = name
			d, _, err := st.CreateStream(ctx, req)
			return d, err
		})
	})
}

// retention returns the limits of a new stream.
func (c *client) retention() (limit state.Retention) {
	if c.world.weights.unlimited {
		return limit
	}
	switch c.random.IntN(3) {
	case 0:
		limit.Age = between(c.random, 1, maxAge)
	case 1:
		limit.Bytes = entryBytes * (1 + c.random.Int64N(30))
	}
	return limit
}

// members returns some of the nodes, or nil to let the catalog choose.
func (c *client) members() (list []string) {
	s := c.session.catalog.Snapshot()
	nodes := slices.DeleteFunc(s.Nodes(), func(n state.Node) bool { return s.StateOf(n.ID) == state.NodeDropped })
	if c.random.IntN(2) == 0 || len(nodes) == 0 {
		return nil
	}
	for _, i := range c.random.Perm(len(nodes))[:1+c.random.IntN(len(nodes))] {
		list = append(list, nodes[i].Name)
	}
	return list
}

func (c *client) drop() {
	c.do(&statement{verb: drop, name: c.name}, func(ctx context.Context, s *statement) (state.Desc, error) {
		return c.world.transact(ctx, c.session, s.number, func(st *catalog.Statements) (state.Desc, error) {
			_, err := st.Drop(ctx, catalog.DropRequest{Ref: state.Ref{Name: s.name}, Cascade: true})
			return state.Desc{}, err
		})
	})
}

func (c *client) rename() {
	to := c.pick()
	if c.world.options.Small && c.random.IntN(2) == 0 { // a small world has few names, which are nearly always taken
		to = names[c.random.IntN(c.world.weights.names+1)]
	}
	if to != c.name {
		c.renameTo(to)
	}
}

func (c *client) renameTo(to string) {
	c.do(&statement{verb: rename, name: c.name, to: to}, func(ctx context.Context, s *statement) (state.Desc, error) {
		return c.world.byDetour(ctx, c.session, s.number, s.to, func(st *catalog.Statements, name string) (state.Desc, error) {
			return st.AlterStream(ctx, catalog.AlterRequest{Name: s.name, Rename: name})
		})
	})
}

func (c *client) claim() {
	mode := [...]engine.Mode{engine.Wait, engine.NoWait, engine.Force}[c.random.IntN(3)]
	if c.patient {
		mode = engine.Wait
	}
	c.claimBy(mode)
}

func (c *client) claimBy(mode engine.Mode) {
	if c.attempt.IsZero() {
		c.world.history.giveUp(c.session, c.world.now()) // an earlier claim of the stream is released first
	} else {
		c.attempt.Number++
		c.session.options.Attempt = c.attempt
	}
	var until time.Duration
	var got *engine.Claim
	s := &statement{verb: claim, name: c.name}
	c.do(s, func(ctx context.Context, s *statement) (d state.Desc, err error) {
		if mode == engine.NoWait {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
		}
		got, d, err = c.session.claim(ctx, s.name, mode)
		if err == nil && c.stall != nil {
			c.stall()
		}
		if err == nil {
			until, s.term, s.writer = c.session.process.trusts(got), got.Term(), s.node
		}
		return d, err
	})
	if s.outcome == done {
		c.world.history.trust(s, c.session, got, until)
	}
}

func (c *client) release() {
	c.world.history.giveUp(c.session, c.world.now())
	c.do(&statement{verb: release, name: c.name}, func(ctx context.Context, s *statement) (state.Desc, error) {
		return c.session.release(ctx, s.name)
	})
}

// renew renews the claim, and records how long the client may rely on it.
func (c *client) renew() {
	var until time.Duration
	var got *engine.Claim
	s := &statement{verb: renew, name: c.name}
	c.do(s, func(ctx context.Context, s *statement) (d state.Desc, err error) {
		got, d, err = c.session.renew(ctx, s.name)
		if err == nil {
			until, s.term, s.writer = c.session.process.trusts(got), got.Term(), s.node
		}
		return d, err
	})
	if s.outcome == done {
		c.world.history.trust(s, c.session, got, until)
	}
}

// insert appends several groups, without waiting for one before it sends the next.
func (c *client) insert() {
	if d, shared := c.sharedStream(); shared {
		c.insertShared(d)
		return
	}
	var told sync.WaitGroup
	for range 1 + c.random.IntN(5) {
		s := &statement{verb: insert, name: c.name, payloads: 1 + c.random.IntN(3)}
		if !c.begin(s, &told) {
			break
		}
	}
	told.Wait()
}

// begin starts an insert. It returns false if that failed.
func (c *client) begin(s *statement, told *sync.WaitGroup) bool {
	p := c.session.process
	s.client, s.node = c.number, p.String()
	c.world.begin(s)
	var payloads [][]byte
	for i := range s.payloads {
		payloads = append(payloads, payload{s.number, i, s.payloads}.bytes())
	}
	result := make(chan engine.AppendResult, 1)
	var d state.Desc
	var err error
	started := c.world.calls.start(s, func() {
		d, err = c.session.insert(p.serving, s.name, payloads, func(r engine.AppendResult) { result <- r })
		err = c.session.told(err)
	})
	select {
	case <-started:
	case <-p.over.Done():
	}
	time.Sleep(nextInsertGap)
	failure := errHungUp
	if p.over.Err() == nil { // otherwise the call may still set err
		failure = err
	}
	if failure != nil {
		c.hear(p, s)
		c.world.history.end(s, failure, c.world.now())
		c.follow(s)
		return false
	}
	told.Add(1)
	c.world.calls.start(s, func() {
		defer told.Done()
		r := engine.AppendResult{Err: errHungUp}
		select {
		case r = <-result:
		case <-p.over.Done():
		}
		c.hear(p, s)
		if s.first, err = r.First, r.Err; err == nil {
			c.world.ledger.told(d.ID, r.Last, r.Term)
		}
		if p.over.Err() != nil {
			s.first, err = 0, errHungUp
		}
		s.stream, s.independent = madeBy(d), d.Independent == state.On
		c.world.history.end(s, err, c.world.now())
	})
	return true
}

func (c *client) read(linearizable bool) {
	c.do(&statement{verb: read, name: c.name, linearizable: linearizable}, func(ctx context.Context, s *statement) (d state.Desc, err error) {
		s.entries, d, err = c.session.read(ctx, s.name, linearizable)
		return d, err
	})
}

// trim trims the stream up to a random entry, chosen from those that the last read under this name returned.
func (c *client) trim() {
	h := &c.world.history
	h.mu.Lock()
	var last replication.EntryID
	for _, s := range slices.Backward(h.statements) {
		if s.name == c.name && s.outcome == done && len(s.entries) > 0 {
			last = s.entries[len(s.entries)-1].id
			break
		}
	}
	h.mu.Unlock()
	if last == 0 {
		return
	}
	c.trimTo(replication.EntryID(1 + c.random.Uint64N(uint64(last))))
}

func (c *client) trimTo(first replication.EntryID) {
	c.do(&statement{verb: trim, name: c.name, first: first}, func(ctx context.Context, s *statement) (d state.Desc, err error) {
		d, s.kept, err = c.session.trimKeeping(ctx, s.name, s.first)
		return d, err
	})
}

// move changes the members of the stream, or takes such a change back.
func (c *client) move() {
	to, back := state.Placement{Members: c.members()}, c.random.IntN(4) == 0
	c.do(&statement{verb: move, name: c.name}, func(ctx context.Context, s *statement) (state.Desc, error) {
		if back {
			return c.session.catalog.Statements.CancelMove(ctx, state.Ref{Name: s.name}, nil)
		}
		return c.session.catalog.Statements.AlterStream(ctx, catalog.AlterRequest{Name: s.name, Place: &to})
	})
}
