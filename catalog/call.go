package catalog

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

const (
	// callTimeout limits a call to another node.
	callTimeout = 5 * time.Second
	// directTimeout limits a call to the node that writes the system stream.
	directTimeout = time.Second
	// relayTimeout limits a call to a node that relays a change to the writer.
	relayTimeout = 3 * time.Second
	// timePerByte extends directTimeout and relayTimeout for large changes, because the caller cannot see a change
	// travel to the writer and on to the members. The value allows for a link of 1 Mbit/s. If a call times out too
	// early, the whole change is sent and appended again.
	timePerByte = 16 * time.Microsecond
)

var (
	// appendCall sends a change to the node that writes the system stream. The request is the data of the change's entry.
	appendCall = rpc.Declare[[]byte, rpc.None]("catalog/append", codeChange, rpc.Empty)
	// relayCall is like appendCall, for a node that may be able to reach the writer.
	relayCall = rpc.Declare[[]byte, rpc.None]("catalog/relay", codeChange, rpc.Empty)
	// systemCall asks which nodes hold the system stream.
	systemCall = rpc.Declare[rpc.None, state.SystemInfo]("catalog/system", rpc.Empty, rpc.Encoded(state.EncodeSystemInfo, state.DecodeSystemInfo))
	// reachedCall is answered once the called node's snapshot has reached the given version.
	reachedCall = rpc.Declare[replication.EntryID, rpc.None]("catalog/reached", rpc.Uvarint, rpc.Empty)
)

var codeChange = rpc.AtMost(rpc.MaxChange, rpc.Bytes[[]byte])

// forward sends a change to the node that writes the system stream. If that node cannot be reached, this node tries to
// become the writer, and meanwhile asks other nodes to relay the change: the writer may be alive behind a broken link.
// If both ways append the change, the fold ignores the second entry.
func (c *Catalog) forward(ctx context.Context, to route, body []byte) error {
	err := c.sendChange(ctx, to, body)
	if err == nil {
		return nil
	}
	c.writer.setRoute(route{})
	if to.relayed || !unreached(err) {
		return err
	}
	return c.claimOrRelay(ctx, to.node, body, err)
}

// claimHeadStart is how long claimOrRelay waits before it relays. A claim that all members answer ends within that
// time.
const claimHeadStart = 100 * time.Millisecond

// claimOrRelay claims the system stream because its writer does not answer, and calls relay meanwhile. It does not wait
// for the claim first: if only the link to the writer is silent, the claim takes a second to fail, and the claims of
// concurrent changes take turns. It stops relaying once the claim has succeeded or has found a newer route.
func (c *Catalog) claimOrRelay(ctx context.Context, writer replication.NodeID, body []byte, failed error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	claimed := make(chan struct{})
	go func() {
		defer close(claimed)
		_ = c.claimSystem(ctx, engine.NoWait) // it fails if the other node is still the writer
		if next := c.writer.knownRoute().node; c.writer.held() != nil || (next != 0 && next != writer) {
			cancel()
		}
	}()
	select {
	case <-claimed:
	case <-time.After(c.cfg.Engine.Patience.ForWrite(claimHeadStart)):
	}
	if ctx.Err() == nil {
		failed = c.relay(ctx, writer, body, failed)
	}
	if failed == nil {
		cancel()
	}
	<-claimed
	return failed
}

// relay sends a change to the nodes that hold the system stream, because its writer cannot be reached from here. It
// returns once one of them has passed the change on. Otherwise it returns the error in the parameter failed, or an
// error which says that the outcome is unknown.
func (c *Catalog) relay(ctx context.Context, writer replication.NodeID, body []byte, failed error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	through := state.Except(c.Snapshot().System().Nodes(), []replication.NodeID{writer, c.cfg.Self.ID})
	outcomes := make(chan error, len(through))
	for _, n := range through {
		go func() {
			to := route{node: n, relayed: true}
			err := c.sendChange(ctx, to, body)
			if err == nil {
				c.writer.setRoute(to)
			}
			outcomes <- err
		}()
	}
	for range through {
		err := <-outcomes
		if err == nil {
			return nil
		}
		if engine.KindOf(err) == engine.KindUnknown {
			failed = err
		}
	}
	return failed
}

// unreached reports whether a call may have failed because there is no connection.
func unreached(err error) bool {
	return errors.Is(err, engine.ErrNotSent) || engine.KindOf(err) == engine.KindUnknown
}

// sendChange sends a change to one node.
func (c *Catalog) sendChange(ctx context.Context, to route, body []byte) error {
	method, timeout := appendCall, directTimeout
	if to.relayed {
		method, timeout = relayCall, relayTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Engine.Patience.ForWrite(timeout)+time.Duration(len(body))*timePerByte)
	defer cancel()
	_, err := method.Call(ctx, c.cfg.Peers, to.node, body)
	if err == nil {
		return nil
	}
	err = engine.FromPeer(err)
	if errors.Is(err, engine.ErrNotSent) {
		return &engine.Error{Op: "append", Stream: replication.SystemStream, Kind: engine.KindNotClaimed, Err: err}
	}
	if known, ok := errors.AsType[*engine.Error](err); ok {
		return known
	}
	return &engine.Error{Op: "append", Stream: replication.SystemStream, Kind: engine.KindUnknown, Err: err}
}

// Register makes mux answer the calls of other nodes' catalogs.
func (c *Catalog) Register(mux *rpc.Mux) {
	appendCall.Handle(mux, rpc.NoAnswer(c.serveAppend))
	relayCall.Handle(mux, rpc.NoAnswer(c.serveRelay))
	announceCall.Handle(mux, rpc.NoAnswer(c.serveAnnounce))
	reachedCall.Handle(mux, rpc.NoAnswer(c.serveReached))
	unchangedCall.Handle(mux, rpc.Infallible(c.Names.isUnchanged))
	informedCall.Handle(mux, rpc.Infallible(c.Pending.isInformed))
	systemCall.Handle(mux, rpc.Infallible(c.serveSystem))
	savedCall.Handle(mux, rpc.Infallible(c.serveSaved))
	reachedOnCall.Handle(mux, rpc.NoAnswer(detour{c}.serve))
	fetchCall.Handle(mux, (&offer{meta: c.cfg.Meta}).serveFetch)
	copiesCall.Handle(mux, c.Copies.serveCopies)
	discardCall.Handle(mux, c.Copies.serveDiscard)
}

// serveAppend appends a change if this node writes the system stream.
func (c *Catalog) serveAppend(ctx context.Context, body []byte) error {
	if err := checkChange(body); err != nil {
		return err
	}
	claim := c.writer.held()
	if claim == nil {
		return &engine.Error{Op: "append", Stream: replication.SystemStream, Kind: engine.KindNotClaimed}
	}
	return c.appendChange(ctx, claim, body)
}

// serveRelay appends a change for a node that cannot reach the writer of the system
// stream. If this node is not the writer, it sends the change to the writer that it knows,
// and to no other node, so that a change is relayed once at most.
func (c *Catalog) serveRelay(ctx context.Context, body []byte) error {
	if err := checkChange(body); err != nil {
		return err
	}
	if c.writer.knownRoute().relayed {
		c.writer.setRoute(route{}) // the writer may be reachable from here now
	}
	if c.writer.held() == nil && c.writer.knownRoute().node == 0 {
		c.writer.setRoute(route{node: c.seenHolder(ctx)})
	}
	if claim := c.writer.held(); claim != nil {
		return c.appendChange(ctx, claim, body)
	}
	to := c.writer.knownRoute()
	if to.node == 0 || to.relayed {
		return &engine.Error{Op: "append", Stream: replication.SystemStream, Kind: engine.KindNotClaimed}
	}
	err := c.sendChange(ctx, to, body)
	if err != nil {
		c.writer.setRoute(route{}) // the writer may have changed
	}
	return err
}

// findSystem asks the other nodes for the members of the system stream, and reports whether it has learned of a newer
// configuration. The node has to ask for two reasons. First, all members that it knows may have left the stream while
// it was down, or before it joined. Second, this node's own replica refuses a writer until it knows the writer's
// configuration.
func (c *Catalog) findSystem(ctx context.Context) bool {
	before := c.cfg.Engine.Moved(replication.SystemStream)
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Engine.Patience.For(directTimeout))
	defer cancel()
	var asking sync.WaitGroup
	for _, n := range c.others() {
		asking.Go(func() {
			info, err := systemCall.Call(ctx, c.cfg.Peers, n, rpc.None{})
			if err != nil || info.Config.Number <= 1 {
				return
			}
			c.cfg.Met(info.Nodes)
			// These fail only when the node stops.
			if info.Recovery.Voids(c.cfg.Self.ID) {
				_ = c.cfg.Engine.Replicas.Void(replication.SystemStream, info.Config.Recovered)
			}
			_ = c.applySystemConfig(info.Config)
			c.rememberSystem(info)
		})
	}
	asking.Wait()
	return c.cfg.Engine.Moved(replication.SystemStream) > before
}

// trackSystem calls findSystem as soon as a refusal shows that the system stream has moved, until ctx ends. A read
// would call findSystem only after its timeout, and a claim that moves to this node cannot wait that long for its
// look-up.
func (c *Catalog) trackSystem(ctx context.Context) {
	for {
		select {
		case <-c.cfg.Engine.SystemMoved():
			c.findSystem(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (c *Catalog) rememberSystem(info state.SystemInfo) {
	for old := c.heardSystem.Load(); (old == nil || old.Config.Number < info.Config.Number) && !c.heardSystem.CompareAndSwap(old, &info); {
		old = c.heardSystem.Load()
	}
}

// serveSystem answers with the newest configuration of the system stream that this node has heard of, even if its
// snapshot lacks it. After all nodes have crashed, the asking node may not know the nodes that have saved that
// configuration, and those may need its replica for a majority.
//
// Until the node has caught up, serveSystem does not use the snapshot, which may include a move that is never
// committed. Other nodes would then adopt a configuration whose number the catalog may later give to other members.
func (c *Catalog) serveSystem(context.Context, rpc.None) state.SystemInfo {
	select {
	case <-c.caughtUp:
		if s := c.Snapshot(); s.System().Number >= c.heardSystem.Load().Config.Number {
			return s.SystemInfo()
		}
	default:
	}
	return *c.heardSystem.Load()
}

// applySystemConfig adopts a configuration of the system stream before this node has caught up. If the node is a
// member, it creates its replica now: without that replica there may be no majority, and the node could never catch
// up.
//
// An empty replica must not replace one that this node has deleted. That cannot happen, because a node saves the
// configuration that excludes it before it deletes its replica (see adopt). From then on it ignores earlier
// configurations, also after a restart.
func (c *Catalog) applySystemConfig(config replication.Configuration) error {
	e, self := c.cfg.Engine, c.cfg.Self.ID
	recovered := e.Recovered(replication.SystemStream)
	if err := e.Configure(replication.SystemStream, config); err != nil {
		return err
	}
	if config.Recovered > recovered { // the recovered log may contain different entries from those that this node remembers
		e.Forget(replication.SystemStream)
	}
	if !config.Has(self) || e.Moved(replication.SystemStream) != config.Number {
		return nil
	}
	return e.Replicas.Host(replication.SystemStream, config)
}

func (c *Catalog) others() []replication.NodeID {
	if c.cfg.Others != nil {
		return c.cfg.Others()
	}
	return state.Except(c.Snapshot().NodeIDs(), []replication.NodeID{c.cfg.Self.ID})
}

func checkChange(body []byte) error {
	if _, _, err := state.DecodeChange(body); err != nil {
		return &engine.Error{Op: "append", Kind: engine.KindInvalid, Err: err}
	}
	return nil
}

// serveReached returns once this node's snapshot shows a version.
func (c *Catalog) serveReached(ctx context.Context, version replication.EntryID) error {
	_, err := c.waitVersion(ctx, version)
	return err
}

// AwaitVersionOn returns once another node's snapshot shows a version.
func (c *Catalog) AwaitVersionOn(ctx context.Context, node replication.NodeID, version replication.EntryID) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Engine.Patience.For(callTimeout))
	defer cancel()
	_, err := reachedCall.Call(ctx, c.cfg.Peers, node, version)
	return engine.FromPeer(err)
}
