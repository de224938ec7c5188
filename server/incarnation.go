package server

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/replication/incarnation"
)

// These are the names of the stored JSON records about incarnations. An incarnation is one run of a node, from a start
// to the next stop. Nodes remember each other's incarnations in order to detect a data directory that was cloned or
// rolled back.
const (
	metaPast = "incarnations" // holds a value of type past
	metaSeen = "seen"         // holds a grpcnet.Sightings
)

// The type past holds what a data directory knows about its own incarnations.
type past struct {
	Lineage incarnation.Lineage
	// Refused is the reason why a peer refused the newest incarnation, or "" if none did. It is stored because the
	// next start might reach only peers that cannot detect the problem.
	Refused string                  `json:",omitempty"`
	Seen    incarnation.Incarnation `json:",omitzero"` // the incarnation that the refusing peer had seen
}

// token is the value of --accept-rollback that overrides this refusal. Each refusal has its own token, so that a flag
// that stays in a unit file, or is cloned with the machine, does not override later refusals.
func (p past) token() string { return fmt.Sprintf("%016x", p.Lineage.Current().Nonce) }

// disownedError stops a node whose data directory is a clone of another node's, or was rolled back to an earlier
// state.
type disownedError struct {
	name string
	past past
}

func (e *disownedError) Error() string {
	return fmt.Sprintf("%s. It may lack promises and entries that node %s has acknowledged, so it must not vote. Nothing was deleted. "+
		"To rejoin as a new node, start with an empty --data: under another --node if %[2]s runs elsewhere, or else after DROP NODE %[4]s FORCE. "+
		"If this is the best copy that is left, --accept-rollback %[3]s starts it: see docs/operations/nodes.md#clones-and-snapshots",
		e.past.Refused, e.name, e.past.token(), quote.Name(e.name))
}

// incarnations stores the node's own incarnations, and the incarnations of other nodes that it has seen.
type incarnations struct {
	store *store.Store
	past  past
	seen  grpcnet.Sightings // the stored value; once keep is called, its goroutine owns the field

	stop    context.CancelFunc // nil before keep
	running sync.WaitGroup
}

// incarnate makes this start's incarnation durable. The network must not be open yet.
func (s *server) incarnate(context.Context) error {
	in := &incarnations{store: s.store}
	for name, record := range map[string]any{metaPast: &in.past, metaSeen: &in.seen} {
		text, ok, err := s.store.Meta(name)
		if err == nil && ok {
			err = json.Unmarshal(text, record)
		}
		if err != nil {
			return fmt.Errorf("read the record %q: %w", name, err)
		}
	}
	switch before := in.past; {
	case before.Refused == "":
		in.past = past{Lineage: before.Lineage.Next(s.store.FoundMark(), rand.Uint64())}
	case s.cfg.AcceptRollback == before.token():
		s.log.Warn("this node takes part again although it was refused; acknowledged entries may be lost", "reason", before.Refused)
		in.past = past{Lineage: before.Lineage.Override(before.Seen, rand.Uint64())}
	default:
		return &disownedError{s.self.Name, before}
	}
	s.incarnations = in
	return in.save(metaPast, in.past)
}

// disown is called when a peer has found that this node's data directory is a clone or was rolled back. It stores the
// refusal, and stops the node. The network has already cut the node off.
func (s *server) disown(r *grpcnet.Refusal) {
	refused := past{Lineage: s.incarnations.past.Lineage, Refused: r.Error(), Seen: r.Seen}
	if err := s.incarnations.save(metaPast, refused); err != nil {
		s.log.Warn("the refusal could not be stored", "error", err)
	}
	s.kill(&disownedError{s.self.Name, refused})
}

func (in *incarnations) save(name string, record any) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	if name == metaSeen {
		return in.store.RefreshMeta(name, text)
	}
	return in.store.SetMeta(name, text)
}

// rememberEvery is how often the other nodes' marks are stored if they have changed. A mark is a counter that advances
// with a node's writes (see store.Store.Mark), so a lower mark reveals a rollback.
const rememberEvery = time.Second

// keep stores the incarnations and marks that the network sees, until close is called. A peer's new incarnation is
// stored as soon as the peer connects. The handshake does not wait for that write, because a node whose disk hangs
// must still be able to read from other nodes.
func (in *incarnations) keep(net *grpcnet.Net) {
	ctx, stop := context.WithCancel(context.Background())
	in.stop = stop
	in.running.Go(func() {
		tick := time.NewTicker(rememberEvery)
		defer tick.Stop()
		for changed := net.Changed(); ctx.Err() == nil; {
			select {
			case <-changed:
				changed = net.Changed()
			case <-tick.C:
				tick.Reset(beat.Next(rememberEvery))
			case <-ctx.Done():
			}
			// An error needs no handling here: if the disk fails, the store stops the node.
			if seen := net.Seen(); !maps.Equal(seen, in.seen) && in.save(metaSeen, seen) == nil {
				in.seen = seen
			}
		}
	})
}

// close stops the goroutine that the method keep has started. That goroutine stores the latest sightings before it
// ends.
func (in *incarnations) close() {
	if in.stop != nil {
		in.stop()
	}
	in.running.Wait()
}
