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

// The records of incarnations, in JSON.
const (
	metaPast = "incarnations" // a past
	metaSeen = "seen"         // grpcnet.Sightings
)

// past is what a data directory knows about its own incarnations.
type past struct {
	Lineage incarnation.Lineage
	// Refused is why the newest incarnation was refused; "" if it was not. It is stored because the next start
	// might meet only nodes that cannot tell.
	Refused string                  `json:",omitempty"`
	Seen    incarnation.Incarnation `json:",omitzero"` // by the node that has refused it
}

// token is the value of --accept-rollback for this refusal. A flag that stays in a unit file, or is
// cloned with the machine, must not override later ones.
func (p past) token() string { return fmt.Sprintf("%016x", p.Lineage.Current().Nonce) }

// disownedError ends a node that is a copy of another one, or behind its own past.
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

// incarnations keeps the records of a node's own incarnations and of those that it has seen.
type incarnations struct {
	store *store.Store
	past  past
	seen  grpcnet.Sightings // as stored; after keep, owned by its goroutine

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

// disown ends the node, which the network has withdrawn.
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

// rememberEvery is how often the marks of the other nodes are stored while they rise.
const rememberEvery = time.Second

// keep stores what net sees until close. A new incarnation is stored as soon as it connects. The handshake
// does not wait for that: a node whose disk hangs must still be able to read from the others.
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
			// If the disk fails, the store ends the node.
			if seen := net.Seen(); !maps.Equal(seen, in.seen) && in.save(metaSeen, seen) == nil {
				in.seen = seen
			}
		}
	})
}

// close stores what was seen last.
func (in *incarnations) close() {
	if in.stop != nil {
		in.stop()
	}
	in.running.Wait()
}
