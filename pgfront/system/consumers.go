package system

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/definition"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

var consumersDesc = relation.SystemDesc("consumers", firstOID+30,
	text("name"), text("stream"), bigint("entry_id"), bigint("lag"), text("reader"), text("state"),
	column("hold", datum.BoolOID), text("owner"), column("acked_at", datum.TimestamptzOID), bigint("term"),
	text("reader_node"), text("plugin"), bigint("stream_id"), bigint("lease_ms"), column("members", datum.TextArrayOID),
	column("created_at", datum.TimestamptzOID), bigint("copies"), bigint("max_lease_ms"),
	bigint("start_entry_id"), column("started_at", datum.TimestamptzOID), column("former_names", datum.TextArrayOID),
	bigint("consumer_id"), column("named_at", datum.TimestamptzOID),
	text("readers"), column("ordered", datum.BoolOID), bigint("timeout_ms"), bigint("max_attempts"),
	bigint("retry_delay_ms"), bigint("max_retry_delay_ms"),
	bigint("in_flight"), bigint("delayed"), bigint("parked"), column("oldest_waiting_at", datum.TimestamptzOID),
	column("standbys", datum.TextArrayOID), column("standby_nodes", datum.TextArrayOID),
	column("paused", datum.BoolOID), text("due"), text("filter"), bigint("retry_for_ms"), bigint("max_in_flight"),
	bigint("unfinished"), bigint("waiting"), bigint("scheduled"), column("next_due_at", datum.TimestamptzOID),
	bigint("workers"), column("grantees", datum.TextArrayOID), column("independent", datum.BoolOID),
	column("options", datum.TextArrayOID))

// These are positions in consumersDesc. Many of these columns need requests to other nodes, so they are filled in only
// if the query reads them.
const (
	consumerName, consumerStream                              = 0, 1
	consumerEntry, consumerLag, consumerReader, consumerState = 2, 3, 4, 5
	consumerAckedAt, consumerTerm, consumerNode               = 8, 9, 10
	consumerCopies                                            = 16
	consumerInFlight, consumerDelayed, consumerParked         = 29, 30, 31
	consumerOldest                                            = 32
	consumerStandbys, consumerStandbyNodes                    = 33, 34
	consumerReaders, consumerPaused                           = 23, 35
	consumerUnfinished, consumerNextDue                       = 40, 43
	consumerWorkers, consumerGrantees                         = 44, 45
	consumerIndependent, consumerOptions                      = 46, 47
)

// consumerTable is walle.consumers. If a query names consumers or streams, the other nodes are asked only about the
// matching consumers.
type consumerTable struct{ *schema }

func (consumerTable) Desc() *relation.Desc { return consumersDesc }

// HasIndex implements relation.Indexed.
func (consumerTable) HasIndex(column int) bool {
	return column == consumerName || column == consumerStream
}

func (t consumerTable) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	return relation.TableFunc(consumersDesc, func(ctx context.Context) ([][]query.Value, error) {
		snapshot, err := t.session.ConfirmedCatalog(ctx, namesIn(spec.Keys, ofConsumers)...)
		if err != nil {
			return nil, err
		}
		list := visible(t.session, consumersFor(snapshot, spec.Keys))
		return t.listConsumers(ctx, listing{snapshot: snapshot, streams: list, columns: spec.Columns})
	}).Scan(ctx, spec)
}

// consumersFor lists the consumers that may match a query's conditions on the name or the stream, sorted by name.
func consumersFor(snapshot *state.Snapshot, keys []relation.IndexKey) (list []state.Desc) {
	if len(keys) == 0 {
		return slices.Collect(snapshot.Consumers())
	}
	key := slices.MinFunc(keys, func(a, b relation.IndexKey) int { return a.Column - b.Column })
	for _, name := range key.Values {
		if d, ok := snapshot.Find(state.Ref{Name: name.Str(), Consumer: key.Column == consumerName}); ok && d.Consumer != nil {
			list = append(list, d)
		} else if ok {
			list = slices.AppendSeq(list, snapshot.ConsumersOf(d.ID))
		}
	}
	slices.SortFunc(list, func(a, b state.Desc) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(list, func(a, b state.Desc) bool { return a.ID == b.ID })
}

// listConsumers lists consumers. A consumer whose replicas do not answer in time is shown as unavailable.
func (w *schema) listConsumers(ctx context.Context, l listing) ([][]query.Value, error) {
	census := l.needs(consumerOldest, consumerOldest) || l.needs(consumerUnfinished, consumerNextDue)
	positions := census || l.needs(consumerEntry, consumerLag) || l.needs(consumerState, consumerState) ||
		l.needs(consumerAckedAt, consumerAckedAt) || l.needs(consumerInFlight, consumerOldest)
	readers := l.needs(consumerReader, consumerState) || l.needs(consumerTerm, consumerNode) ||
		l.needs(consumerStandbys, consumerStandbyNodes) || l.needs(consumerWorkers, consumerWorkers)
	bounded, cancel := context.WithTimeout(ctx, boundsTimeout+timeoutPerConsumer*time.Duration(len(l.streams)))
	defer cancel()
	var stale map[replication.StreamID]bool
	if l.needs(consumerLag, consumerLag) || l.needs(consumerState, consumerState) || census {
		stale = w.refreshStreams(bounded, l)
	}
	linearizable := w.session.Consistency() == engine.Linearizable
	rows := make([][]query.Value, len(l.streams))
	return rows, cluster.InParallel(ctx, len(rows), func(i int) {
		d := l.streams[i]
		row := make([]query.Value, len(consumersDesc.Columns))
		copy(row, w.consumerRow(l.snapshot, d))
		row[consumerGrantees] = datum.TextArray(l.snapshot.Rights().Grantees(&d.Access))
		row[consumerIndependent] = datum.Bool(l.snapshot.IsIndependent(d))
		if l.needs(consumerOptions, consumerOptions) {
			row[consumerOptions] = datum.TextArray(definition.Alterable(l.snapshot, d))
		}
		rows[i] = row
		if readers {
			w.addReader(bounded, l, d, row)
		}
		if d.HasWorkers() {
			w.addWorkers(bounded, l, d, row)
		}
		if positions {
			w.addPosition(bounded, d, row, census)
		}
		if linearizable && stale[d.Consumer.Stream] { // a lag of 0 would say that the consumer has caught up
			row[consumerLag], row[consumerOldest], row[consumerState] = datum.Null, datum.Null, datum.String("unavailable")
			clear(row[consumerUnfinished : consumerNextDue+1])
		}
		if l.needs(consumerCopies, consumerCopies) && bounded.Err() == nil {
			row[consumerCopies] = number(w.cluster.CopiesOf(bounded, d, cluster.AnyNode).Count(l.snapshot, d))
		}
	})
}

// timeoutPerConsumer is how much longer walle.consumers may take for each row.
const timeoutPerConsumer = 2 * time.Millisecond

// refreshStreams brings this node up to date with all appends and trims of the streams that the listed consumers read.
// It returns the streams for which that has failed.
func (w *schema) refreshStreams(ctx context.Context, l listing) map[replication.StreamID]bool {
	var ids []replication.StreamID
	for _, d := range l.streams {
		ids = append(ids, d.Consumer.Stream)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	ctx, cancel := context.WithTimeout(ctx, boundsTimeout/2+timeoutPerStream*time.Duration(len(ids)))
	defer cancel()
	fresh := make([]bool, len(ids))
	_ = cluster.InParallel(ctx, len(ids), func(i int) { // streams that are skipped remain marked as stale
		var err error
		if stream, ok := l.snapshot.StreamByID(ids[i]); ok {
			_, err = w.latestBounds(ctx, stream)
		}
		fresh[i] = err == nil
	})
	stale := make(map[replication.StreamID]bool)
	for i, id := range ids {
		stale[id] = !fresh[i]
	}
	return stale
}

// consumerRow returns a row with the information that the catalog has about a consumer.
func (w *schema) consumerRow(snapshot *state.Snapshot, d state.Desc) []query.Value {
	name, id, owner, start, former := datum.Null, datum.Null, datum.Null, datum.Null, datum.Null
	if stream, ok := snapshot.StreamByID(d.Consumer.Stream); ok && w.session.Sees(&stream) {
		name, id = datum.String(stream.Name), number(stream.ID)
		start, former = number(snapshot.StartOf(d.Consumer)+1), datum.TextArray(d.Consumer.FormerNames)
	}
	if role, ok := snapshot.Rights().ByOID(d.Access.Owner); ok {
		owner = datum.String(role.Name)
	}
	return []query.Value{
		datum.String(d.Name), name, datum.Null, datum.Null, datum.Null, datum.String("idle"),
		datum.Bool(d.Consumer.Hold), owner, datum.Null, datum.Null,
		datum.Null, textOrNull(d.Consumer.Plugin), id, milliseconds(d.ClaimLease()),
		datum.TextArray(cluster.NodeNames(snapshot, d.Config.Members)), datum.Time(d.CreatedAt), datum.Null,
		limit(d.MaxLease.Milliseconds()), start, datum.Time(d.Consumer.StartedAt), former,
		number(d.ID), datum.Time(d.Consumer.NamedAt), datum.String("one"),
	}
}

func (w *schema) addReader(ctx context.Context, l listing, d state.Desc, row []query.Value) {
	if reader, ok := w.cluster.Engine.Status.CurrentWriter(ctx, d.ID, d.Config); ok {
		row[consumerReader], row[consumerState] = datum.String(reader.Name), datum.String("active")
		row[consumerTerm], row[consumerNode] = number(reader.Term), datum.String(cluster.NodeName(l.snapshot, reader.Node))
		if l.needs(consumerStandbys, consumerStandbyNodes) {
			row[consumerStandbys], row[consumerStandbyNodes] = w.standbysOf(ctx, l.snapshot, d, reader, false)
		}
	}
}

func (w *schema) addPosition(ctx context.Context, d state.Desc, row []query.Value, census bool) {
	if d.Consumer.Stream == 0 {
		row[consumerState] = datum.String("unbound")
		return
	}
	status, err := w.cluster.Consumers().Status(ctx, d)
	if err != nil {
		row[consumerState] = datum.String("unavailable")
		return
	}
	row[consumerEntry] = number(status.Entry)
	if !row[consumerStream].IsNull() { // the session sees the stream
		row[consumerLag] = number(status.Lag)
	}
	if d.HasWorkers() {
		w.addBacklog(ctx, status.Progress, row, census)
	}
	if !status.AckedAt.IsZero() {
		row[consumerAckedAt] = datum.Time(status.AckedAt)
	}
	if d.Consumer.Unconfirmed {
		row[consumerState] = datum.String("unconfirmed")
	} else if status.Lost || status.AtAbandoned() || (d.Consumer.Plugin != "" && status.Recovered) {
		row[consumerState] = datum.String("lost")
	}
}
