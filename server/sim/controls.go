package sim

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/replication"
)

// This file adds due times and filters to consumers with workers, and the statements that operators run on them.

// year2000 is the start of simulated time, and also the time from which a timestamptz counts.
var year2000 = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// dueType is the type of the column that holds due times. Streams have that column in worlds that are aimed at
// workers.
const dueType = 1184

// due returns the time at which an entry is due, or the zero time if it is due at once. Many entries share a time.
func (p payload) due() time.Time {
	n := p.statement*7 + p.nth*13
	if n%4 == 0 {
		return time.Time{}
	}
	return year2000.Add(time.Duration(p.statement/8+n%23) * 400 * time.Millisecond % (healing / 2))
}

// field returns the entry's value for a column other than the key, the payload and the version.
func (p payload) field(c state.Column) []byte {
	switch {
	case c.Type == ticketType:
		return p.ticket()
	case c.Type != dueType:
		return defaultField(c)
	case p.due().IsZero():
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(p.due().Sub(year2000).Microseconds()))
}

// selects reports whether a consumer's filter lets an entry pass.
func selects(log state.Desc, e replication.Entry) bool {
	f := log.Consumer.Workers.Filter
	return f == nil || slices.Contains(f.Values, string(parsePayload(e.Data).key()))
}

// addSelection gives some consumers a due column, or a filter.
func (k *worker) addSelection(w *state.Workers, schema *state.Schema) {
	if schema == nil {
		return
	}
	if i := slices.IndexFunc(schema.Columns, func(c state.Column) bool { return c.Type == dueType }); i >= 0 && k.random.IntN(5) < 2 {
		w.Due, w.Ordered = i+1, false
	}
	if k.random.IntN(3) == 0 {
		w.Filter = &state.Filter{Column: 1 + keyColumn, Values: []string{"\x00", "\x02", "\x03"}}
	}
}

// control pauses or limits a consumer, ends its delays, or cancels one of the latest entries.
func (k *worker) control(d state.Desc) {
	switch n := k.random.IntN(8); {
	case n == 0:
		_ = k.alter(catalog.AlterRequest{Flow: state.Flow{Paused: state.On}})
		time.Sleep(about(k.random, 4*k.world.weights.think))
		_ = k.alter(catalog.AlterRequest{Flow: state.Flow{Paused: state.Off}})
	case n == 1:
		_ = k.alter(catalog.AlterRequest{Flow: state.Flow{Paused: state.Off, MaxInFlight: 1 + k.random.IntN(8)}})
	case n == 2 && d.Consumer.Workers.Due == 0:
		_, _ = k.apply(d, dispatch.HastenAll)
	default:
		last := k.world.ledger.last(d.Consumer.Stream)
		id := last - min(last, replication.EntryID(k.random.IntN(10)))
		answered := k.world.jobs.beginCancel(k.world, d, id)
		verb := dispatch.Cancel
		if n%2 == 1 {
			verb = dispatch.CancelRunning
		}
		if ids, _ := k.apply(d, verb, id); len(ids) > 0 {
			answered()
		}
	}
}

func (k *worker) alter(req catalog.AlterRequest) error {
	ctx, cancel := k.statement()
	defer cancel()
	req.Name, req.Consumer = k.name, true
	_, err := k.session.catalog.Statements.AlterStream(ctx, req)
	k.told(err, "alter with %+v, confirm %t", req.Flow, req.Confirm)
	return err
}

// apply runs a control verb on the consumer. It returns the entries that the answer reports as changed.
func (k *worker) apply(d state.Desc, verb dispatch.Verb, ids ...replication.EntryID) ([]replication.EntryID, error) {
	ctx, cancel := k.statement()
	defer cancel()
	effect, err := k.session.process.dispatch.Control(ctx, k.target(d), verb, ids)
	if !k.told(err, "verb %d for %v: %v", verb, ids, effect.Changed) {
		return nil, err
	}
	return effect.Changed, nil
}

// mend repairs a consumer that has lost entries to a trim, or is unconfirmed after a recovery, as the errors' hints
// advise. Neither repair may cause a finished entry to be delivered again.
func (k *worker) mend(d state.Desc) {
	defer k.world.jobs.beginStart(k.world, d.Consumer.Stream)()
	_, _ = k.apply(d, dispatch.SkipTrimmed)
	if now, _ := k.session.catalog.Snapshot().StreamByID(d.ID); now.Consumer != nil && now.Consumer.Unconfirmed {
		_ = k.alter(catalog.AlterRequest{Confirm: true})
	}
}
