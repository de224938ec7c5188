package system

import (
	"context"
	"math"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
)

// The columns of walle.consumers that only a consumer with workers has.

// addWorkers fills in a consumer's options and its current workers.
func (w *schema) addWorkers(ctx context.Context, l listing, d state.Desc, row []query.Value) {
	o := d.Consumer.Workers
	copy(row[consumerReaders:], []query.Value{datum.String("any"), datum.Bool(o.Ordered), milliseconds(o.Timeout),
		number(o.MaxAttempts), milliseconds(o.Delay), milliseconds(o.MaxDelay)})
	var due, filter string
	if stream, ok := l.snapshot.StreamByID(d.Consumer.Stream); ok && w.session.Sees(&stream) {
		due, filter = definition.ColumnName(stream.Schema, o.Due), definition.FilterText(stream.Schema, o.Filter, datum.QuoteLiteral)
	}
	copy(row[consumerPaused:], []query.Value{datum.Bool(o.Paused == state.On), textOrNull(due), textOrNull(filter),
		limit(o.For.Milliseconds()), limit(int64(o.MaxInFlight))})
	if !l.needs(consumerState, consumerState) && !l.needs(consumerWorkers, consumerWorkers) {
		return
	}
	if n, ok := w.cluster.Dispatch.CountWorkers(ctx, d); ok {
		row[consumerWorkers], row[consumerState] = number(n), datum.String("active")
		if n == 0 {
			row[consumerState] = datum.String("idle")
		}
	}
	if o.Paused == state.On {
		row[consumerState] = datum.String("paused")
	}
}

// addBacklog fills in a consumer's counts of entries. If the parameter census is true, it also fills in the counts that
// require reading the stream.
func (w *schema) addBacklog(ctx context.Context, p state.Progress, row []query.Value, census bool) {
	row[consumerInFlight], row[consumerDelayed], row[consumerParked] = number(p.InFlight), number(p.Delayed), number(p.Parked)
	if !census || row[consumerStream].IsNull() { // the stream's column is null if the session may not see the stream
		return
	}
	c, _ := w.cluster.Dispatch.Count(ctx, p) // entries that cannot be read count as waiting
	row[consumerOldest] = instant(c.Since)
	copy(row[consumerUnfinished:], []query.Value{number(c.Unfinished), number(c.Waiting), number(c.Scheduled), instant(c.NextDue)})
}

// instant converts µs since 1970. It returns null for 0, and for infinity, which many drivers cannot read.
func instant(micros int64) query.Value {
	if micros == 0 || micros == math.MaxInt64 {
		return datum.Null
	}
	return datum.Time(time.UnixMicro(micros))
}
