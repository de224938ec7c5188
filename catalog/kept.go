package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// The catalog does not list the copies that are set aside: only their nodes know them. Both calls send a
// copiesRequest as JSON.
const (
	methodCopies  = callPrefix + "copies"  // the answer is JSON, a list of engine.Copy
	methodDiscard = callPrefix + "discard" // the answer is empty
)

type copiesRequest struct {
	Version replication.EntryID    // the node answers once it has acted on all changes up to this one
	Streams []replication.StreamID // nil: all
	Sizes   bool
	// Recovered is that of the system stream at Version. Before a recovery, the same version may have meant other changes.
	Recovered replication.ConfigNumber
}

// newCopiesRequest asks about streams as they are in s.
func newCopiesRequest(s *state.Snapshot, streams ...replication.StreamID) copiesRequest {
	return copiesRequest{Version: s.Version(), Recovered: s.System().Recovered, Streams: streams}
}

// SetAside has the copies that are set aside or damaged, by node and stream. A node that has not answered is left out.
type SetAside map[replication.NodeID]map[replication.StreamID][]engine.Copy

// SetAside asks all connected nodes for the copies that they keep of some streams of s; with nil, of all streams, also
// those that s does not know.
func (c *Catalog) SetAside(ctx context.Context, s *state.Snapshot, streams []replication.StreamID) SetAside {
	ctx, cancel := context.WithTimeout(ctx, 2*directTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(s.Remaining(), func(n replication.NodeID) bool { return n != c.cfg.Self.ID && !c.cfg.Alive(n) })
	return c.askCopies(ctx, nodes, copiesRequest{Streams: streams, Sizes: true})
}

func (c *Catalog) askCopies(ctx context.Context, nodes []replication.NodeID, req copiesRequest) SetAside {
	var mu sync.Mutex
	var asking sync.WaitGroup
	kept := make(SetAside)
	for _, n := range nodes {
		asking.Go(func() {
			var list []engine.Copy
			if body, err := c.callCopies(ctx, n, methodCopies, req); err != nil || json.Unmarshal(body, &list) != nil {
				return // such as a node of an older release
			}
			streams := make(map[replication.StreamID][]engine.Copy)
			for _, c := range list {
				streams[c.Stream] = append(streams[c.Stream], c)
			}
			mu.Lock()
			defer mu.Unlock()
			kept[n] = streams
		})
	}
	asking.Wait()
	return kept
}

// Orphaned names the streams of which a node keeps a copy with entries that no member may have: the copy is void, or the
// catalog has lost its stream. Only a node that answers can tell.
func (c *Catalog) Orphaned(ctx context.Context, s *state.Snapshot, n replication.NodeID) (names []string) {
	if !c.cfg.Alive(n) {
		return nil
	}
	for id, copies := range c.askCopies(ctx, []replication.NodeID{n}, copiesRequest{})[n] {
		void := slices.ContainsFunc(copies, func(c engine.Copy) bool { return c.Void })
		if id != replication.SystemStream && (void || s.MayHaveLost(id)) {
			names = append(names, s.DescribeAny(id).Label())
		}
	}
	slices.Sort(names)
	return names
}

// HintOrphaned says what to do about the copies that Orphaned finds.
const HintOrphaned = "To read them, connect to the node, and SET read_consistency = 'set_aside'. " +
	"To give them up, use ALTER NODE … DISCARD COPY OF."

// DiscardCopy deletes the newest copy of a stream that is set aside on a node, because an operator says so.
func (c *Catalog) DiscardCopy(ctx context.Context, s *state.Snapshot, n state.Node, id replication.StreamID) error {
	if err := c.requires(ctx, state.Version6, "DISCARD"); err != nil {
		return err
	}
	_, err := c.callCopies(ctx, n.ID, methodDiscard, newCopiesRequest(s, id))
	if err != nil && engine.KindOf(err) != engine.KindInvalid && ctx.Err() == nil {
		return &engine.Error{Op: "discard", Kind: engine.KindInvalid, Err: err,
			Detail: fmt.Sprintf("Node %s does not answer.", n.Name), Hint: "Start the node, and repeat the statement."}
	}
	return err
}

func (c *Catalog) callCopies(ctx context.Context, n replication.NodeID, method string, req copiesRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := json.Marshal(req)
	switch {
	case err != nil:
		return nil, err
	case n == c.cfg.Self.ID:
		return c.serveCopies(ctx, method, body)
	}
	body, err = c.cfg.Peers.Call(ctx, n, method, body)
	return body, engine.FromPeer(err)
}

// serveCopies answers methodCopies and methodDiscard.
func (c *Catalog) serveCopies(ctx context.Context, method string, body []byte) ([]byte, error) {
	var req copiesRequest
	if err := json.Unmarshal(body, &req); err != nil || method == methodDiscard && len(req.Streams) != 1 {
		return nil, &engine.Error{Op: "call", Kind: engine.KindInvalid, Err: state.ErrMalformed}
	}
	s := c.Snapshot()
	if req.Version > 0 {
		err := c.awaitCaughtUp(ctx)
		if err == nil {
			s, err = c.waitVersion(ctx, req.Version)
		}
		if err == nil && s.System().Recovered < req.Recovered {
			_, _ = c.Refresh(ctx) // it ends the node, unless its own catalog still has a majority
			err = &engine.Error{Op: "call", Kind: engine.KindNoQuorum, Err: state.ErrDiverged}
		}
		if err != nil {
			return nil, err
		}
	}
	if method == methodDiscard {
		return nil, c.discard(s, req.Streams[0])
	}
	if req.Streams == nil {
		req.Streams = c.cfg.Engine.Stored()
	}
	var list []engine.Copy
	for _, id := range req.Streams {
		list = append(list, c.cfg.Engine.Copies(id, req.Sizes)...)
	}
	return json.Marshal(list)
}

// discard deletes this node's newest copy of a stream, unless the stream may still need one.
func (c *Catalog) discard(s *state.Snapshot, id replication.StreamID) error {
	self := c.cfg.Self
	d, _ := s.Describe(id)
	usable := slices.ContainsFunc(c.cfg.Engine.Copies(id, false), engine.Copy.Usable)
	if d.IsRecovering() || usable && slices.Contains(d.Backfill.Former, self.ID) {
		return state.Invalid(fmt.Sprintf("The members of the stream may still need the copy on node %s.", self.Name),
			"The node deletes it by itself when they are complete. walle.changes shows the progress.")
	}
	discarded, err := c.cfg.Engine.Discard(id, d.Config)
	if err == nil && !discarded {
		return state.Invalid(fmt.Sprintf("Node %s has no copy of the stream that is set aside.", self.Name),
			"walle.replicas shows the copies. To remove the replica of a member, use ALTER STREAM … SET (members = …).")
	}
	return err
}
