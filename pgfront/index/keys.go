package index

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

const (
	keyPoll = 50 * time.Millisecond
	// keyPatience is how long AwaitKeys waits for a member that makes no progress. It is long enough for a merge of
	// large segments.
	keyPatience = time.Minute
)

// DueDefinitions is like Definitions, but omits the query indexes of a unique key that is still Building. The key's own
// index is built outside the scheduler and occupies a processor, so building the query indexes at the same time would
// take the processor that is left for appends.
func (r *Registry) DueDefinitions(d state.Desc) []keys.Definition {
	p, isDue := r.plannedFor(&d), make(map[segment.Fingerprint]bool)
	for i, x := range p.indexes {
		if key := p.sources[i].Key; key == 0 || !d.Schema.FurtherKey(key).Building {
			isDue[segment.Fingerprint(x.Fingerprint)] = true
		}
	}
	return slices.DeleteFunc(r.Definitions(d), func(x keys.Definition) bool { return !isDue[x.Fingerprint] })
}

// keyProgressCall asks a node how far it has built the index of one further key.
var keyProgressCall = rpc.Declare[keyQuestion, keys.Progress]("keys/progress", rpc.JSON, rpc.JSON)

type keyQuestion struct {
	Stream replication.StreamID
	Index  segment.Fingerprint
}

func (r *Registry) keyProgress(_ context.Context, q keyQuestion) keys.Progress {
	return r.cfg.Keys.Progress(q.Stream, q.Index)
}

// AwaitKeys waits until the members of d have indexed its further keys (the unique keys other than the main one) at
// least up to the given entry. An index is only an optimization, so AwaitKeys skips a member that does not answer or
// makes no progress.
func (r *Registry) AwaitKeys(ctx context.Context, d state.Desc, through replication.EntryID) {
	var waiting sync.WaitGroup
	for _, member := range d.Config.Nodes() {
		for _, k := range keys.FurtherOf(d.Schema) {
			waiting.Go(func() { r.awaitKey(ctx, member, keyQuestion{d.ID, k.Fingerprint}, through) })
		}
	}
	waiting.Wait()
}

func (r *Registry) awaitKey(ctx context.Context, member replication.NodeID, q keyQuestion, through replication.EntryID) {
	var indexed replication.EntryID
	for advanced := time.Now(); ctx.Err() == nil && time.Since(advanced) < keyPatience; backoff.Sleep(ctx, keyPoll) {
		p, err := r.askKey(ctx, member, q)
		if err != nil || p.Obstacle != "" || !p.Behind || p.Indexed >= through {
			return
		}
		if p.Indexed > indexed {
			indexed, advanced = p.Indexed, time.Now()
		}
	}
}

func (r *Registry) askKey(ctx context.Context, node replication.NodeID, q keyQuestion) (keys.Progress, error) {
	if r.isSelf(node) {
		return r.keyProgress(ctx, q), nil
	}
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	return keyProgressCall.Call(ctx, r.cfg.Peers, node, q)
}
