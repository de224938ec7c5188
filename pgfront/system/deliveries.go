package system

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
)

var deliveriesDesc = relation.SystemDesc("deliveries", firstOID+31,
	text("consumer"), bigint("entry_id"), text("state"), bigint("attempts"), text("worker"), text("worker_node"),
	column("since", datum.TimestamptzOID), column("due_at", datum.TimestamptzOID), text("error"),
	bigint("timeouts"), column("suspect", datum.BoolOID), column("cancelled", datum.BoolOID))

// deliveryTable is walle.deliveries: the entries that workers have received but not finished.
type deliveryTable struct{ *schema }

func (deliveryTable) Desc() *relation.Desc { return deliveriesDesc }

// HasIndex implements relation.Indexed.
func (deliveryTable) HasIndex(column int) bool { return column == consumerName }

func (t deliveryTable) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	snapshot, err := t.session.ConfirmedCatalog(ctx, namesIn(spec.Keys, ofConsumers)...)
	if err != nil {
		return nil, err
	}
	consumers := slices.DeleteFunc(visible(t.session, consumersFor(snapshot, spec.Keys)),
		func(d state.Desc) bool { return !d.HasWorkers() })
	return &deliveryRows{schema: t.schema, snapshot: snapshot, consumers: consumers}, nil
}

// deliveryRows holds the deliveries of one consumer at a time.
type deliveryRows struct {
	*schema
	snapshot  *state.Snapshot
	consumers []state.Desc // the consumers that remain to be read
	name      string       // the name of the current consumer
	attempts  int          // the current consumer's max_attempts
	errors    bool         // the session may see the consumer's errors, which often quote entries
	items     []*queue.Item
	recorded  queue.Time    // the time of the last record of the deliveries
	kept      memory.Charge // the memory of r.items
	row       []query.Value
	err       error
}

func (r *deliveryRows) Next(ctx context.Context) bool {
	for len(r.items) == 0 {
		if len(r.consumers) == 0 || r.err != nil {
			return false
		}
		r.err = r.load(ctx, r.consumers[0])
		r.consumers = r.consumers[1:]
	}
	it := r.items[0]
	since, due, failure := time.UnixMicro(it.Since), datum.Null, datum.Null
	if it.Wait > 0 {
		due = datum.Time(it.DueAt(r.recorded))
	}
	worker, node := datum.Null, datum.Null
	if it.Worker != (queue.Worker{}) {
		worker, node = datum.String(it.Worker.Name), datum.String(cluster.NodeName(r.snapshot, it.Worker.Node))
	}
	if r.errors {
		failure = textOrNull(it.Error)
	}
	r.items, r.row = r.items[1:], []query.Value{
		datum.String(r.name), number(it.ID), datum.String(it.Phase.String()), number(it.Attempts),
		worker, node, datum.Time(since), due, failure,
		number(it.Timeouts()), datum.Bool(it.IsSuspect(r.attempts)), datum.Bool(it.Cancelled),
	}
	return true
}

func (r *deliveryRows) load(ctx context.Context, d state.Desc) error {
	q, err := r.cluster.Dispatch.Inspect(ctx, d)
	if engine.KindOf(err) == engine.KindNoStream { // the consumer was dropped in the meantime
		return nil
	}
	if err != nil {
		return err
	}
	showsErrors, err := r.session.MayConsume(&d)
	if err != nil {
		return err
	}
	r.name, r.attempts, r.errors = d.Name, d.Consumer.Workers.MaxAttempts, showsErrors
	var items []*queue.Item
	var bytes int64
	for it := range q.Items(queue.Ready, queue.InFlight, queue.Delayed, queue.Parked) {
		if it.Attempts > 0 || it.Phase != queue.Ready {
			items, bytes = append(items, it), bytes+it.Footprint()
		}
	}
	if err := r.kept.Keep(r.session.Account(), bytes); err != nil {
		return err
	}
	r.items, r.recorded = items, q.Now
	slices.SortFunc(r.items, func(a, b *queue.Item) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}

func (r *deliveryRows) Row() []query.Value { return r.row }
func (r *deliveryRows) Err() error         { return r.err }

func (r *deliveryRows) Close() error {
	r.kept.Release()
	return nil
}
