package index

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// Config configures a Registry.
type Config struct {
	Catalog *catalog.Catalog
	Keys    *keys.Index // nil if the node builds no indexes
	Peers   catalog.Peers
	Memory  *memory.Limit
	Turns   *turn.Scheduler
	Usage   *usage.Ledger // is charged with the time that each role's indexes take to build
	Node    string        // this node's name
	Release string        // the release of this program

	// Describe returns the columns of a stream, and SetHeader fills in the columns that all streams have.
	Describe  func(state.Desc) *relation.Desc
	SetHeader func([]datum.Value, *replication.Entry)
}

// Registry keeps the planned indexes of streams. Any goroutine may call it.
type Registry struct {
	cfg Config

	mu      sync.Mutex // guards what follows
	streams map[replication.StreamID]planned
	sweepAt int // when the map streams reaches this size, the dropped streams are removed from it
}

// planned holds the planned indexes of a stream, and the definitions that they were planned from.
type planned struct {
	name    string
	schema  *state.Schema
	sum     uint64
	sources state.Indexes    // from withDerived
	indexes []relation.Index // one for each element of sources
}

// NewRegistry returns an empty registry.
func NewRegistry(cfg Config) *Registry {
	return &Registry{cfg: cfg, streams: make(map[replication.StreamID]planned)}
}

// Of returns the planned index for each of d.Indexes. The caller must not change the result.
func (r *Registry) Of(d *state.Desc) []relation.Index { return r.Searched(d)[:len(d.Indexes)] }

// Searched returns the declared indexes, followed by any derived index.
func (r *Registry) Searched(d *state.Desc) []relation.Index { return r.plannedFor(d).indexes }

func (r *Registry) plannedFor(d *state.Desc) planned {
	if d.Indexes == nil && !d.Schema.IsTable() {
		return planned{}
	}
	r.mu.Lock()
	p := r.streams[d.ID]
	r.mu.Unlock()
	if sum := d.Indexes.Sum(); p.sum != sum || p.schema != d.Schema || p.name != d.Name {
		p = planned{name: d.Name, schema: d.Schema, sum: sum, sources: withDerived(d.Indexes, r.cfg.Describe(*d))}
		for _, x := range p.sources {
			p.indexes = append(p.indexes, r.describe(*d, x))
		}
		r.keep(d.ID, p)
	}
	return p
}

func (r *Registry) keep(id replication.StreamID, p planned) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.streams) >= r.sweepAt {
		now := r.cfg.Catalog.Snapshot()
		maps.DeleteFunc(r.streams, func(id replication.StreamID, _ planned) bool { return !now.Has(id) })
		r.sweepAt = 2 * len(r.streams)
	}
	r.streams[id] = p
}

// planTimeout bounds the evaluation of an index's constant parts.
const planTimeout = 10 * time.Second

func (r *Registry) describe(d state.Desc, x state.Index) relation.Index {
	out := relation.Index{ID: uint32(x.ID), Name: x.Name, Method: string(x.Method),
		Value: textOf(x.Value, d.Schema), Where: textOf(x.Where, d.Schema), Order: x.Order, Comment: x.Comment}
	ctx, cancel := context.WithTimeout(context.Background(), planTimeout)
	defer cancel()
	e, err := r.plan(ctx, d, x)
	if err != nil {
		out.Type, out.Column, out.Invalid = datum.TextOID, -1, err
		return out
	}
	out.IndexedValue = e.IndexedValue
	out.Hashes, out.Ranks, out.Sorted = x.Method != state.BRIN && !out.IsDerived(), x.Method != state.Hash, x.Method == state.BTree
	out.Fingerprint = r.fingerprint(d.Schema, &out, e)
	return out
}

const (
	// summarized is how many entries share a summary.
	summarized = 256
	// headerColumns is the number of system columns, which precede the columns stored in an entry's data.
	headerColumns = 3
)

// fingerprint covers everything that determines the content of an index, but no names. Any release may correct a
// function, and a function may round differently on another processor. So an index that calls functions is valid only
// for one build of the program.
func (r *Registry) fingerprint(schema *state.Schema, x *relation.Index, e *query.IndexedExpr) uint64 {
	text := fmt.Appendf(nil, "%d %d %s %d %q %q", revision, summarized, x.Method, e.Type, e.Signature, e.Conditions)
	if x.IsDerived() {
		text = append(text, " derived"...)
	}
	if !e.IsPlain() {
		text = fmt.Appendf(text, " %q %s %s", r.cfg.Release, runtime.Version(), runtime.GOARCH)
	}
	for i := 0; schema != nil && i < len(schema.Columns); i++ {
		c := &schema.Columns[i]
		if c.Dropped || !e.Used[headerColumns+schema.Visible(i)] {
			continue
		}
		text = fmt.Appendf(text, " %d %d %d %d", c.Type, c.Typmod, c.First().Type, c.First().Typmod)
		if c.Tag != 0 {
			text = fmt.Appendf(text, " added %d %#v", c.Tag, c.Missing())
		}
	}
	return max(xxhash.Sum64(text), uint64(segment.LastKey)+1)
}

// Definitions implements keys.Definer.
func (r *Registry) Definitions(d state.Desc) (list []keys.Definition) {
	p := r.plannedFor(&d)
	for i, x := range p.indexes {
		if x.Invalid != nil {
			continue
		}
		definition := keys.Definition{Fingerprint: segment.Fingerprint(x.Fingerprint), Plain: x.Column >= 0 && x.Where == ""}
		definition.InTurns = func(ctx context.Context) (context.Context, func()) { return r.inTurnsOfOwner(ctx, d.ID) }
		if x.Ranks {
			definition.Summarized, definition.Sorted = summarized, x.Sorted
		}
		definition.NewEvaluator = func(ctx context.Context) keys.Evaluator {
			e, err := r.plan(ctx, d, p.sources[i])
			if err != nil {
				return func(_ *replication.Entry, v *segment.Value) { v.Failed = true }
			}
			return r.newEvaluator(d.Schema, &x, e)
		}
		list = append(list, definition)
	}
	return list
}

func (r *Registry) newEvaluator(schema *state.Schema, x *relation.Index, expr *query.IndexedExpr) keys.Evaluator {
	row, decoder := make([]datum.Value, len(x.Used)), rowcodec.NewDecoder(schema, x.Used[headerColumns:])
	var own []byte
	valueOf := func(e *replication.Entry) (_ datum.Value, included bool, _ error) {
		r.cfg.SetHeader(row, e)
		if expr.IsPlain() {
			err := decoder.Decode(e.Data, row[headerColumns:])
			return row[x.Column], true, err
		}
		// Copy the data, because a computation that times out keeps running after the store has freed the entry.
		own = append(own[:0], e.Data...)
		if err := decoder.Decode(own, row[headerColumns:]); err != nil {
			return datum.Null, false, err
		}
		return expr.Eval(row)
	}
	var h hasher
	evaluate := func(e *replication.Entry, out *segment.Value) (err error) {
		// A panic here would crash the node, and would crash it again on the same entry after a restart.
		defer pgerror.Recover(&err)
		switch v, included, err := valueOf(e); {
		case err != nil:
			return err
		case v.Kind() != datum.KindString && !query.FitsIndex(v):
			out.Failed = true
		case !included:
		case v.IsNull():
			out.Null = true
		default:
			out.HasHash, out.HasRank = x.Hashes, x.Ranks
			if x.Hashes {
				out.Hash = h.hash(x.Type, v)
			}
			if x.Ranks {
				out.Rank = rankOf(x.Type, v)
			}
		}
		return nil
	}
	return func(e *replication.Entry, out *segment.Value) {
		if evaluate(e, out) != nil {
			*out = segment.Value{Failed: true}
		}
	}
}
