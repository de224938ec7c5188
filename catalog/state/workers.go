package state

import (
	"cmp"
	"time"

	"github.com/walle-log/walle/replication"
)

// Workers are the options of a consumer with readers = 'any'. They need Version7.
type Workers struct {
	Ordered bool // the entries of a key are delivered one after the other
	Retries
	Flow
	// Due is the position, from 1, of the column that holds the time at which an entry becomes ready; 0 if there is
	// none. It cannot be combined with Ordered. Like Flow and Filter, it needs Version8.
	Due    int
	Filter *Filter // nil if all entries are delivered
}

// Filter selects the entries whose value in a column is one of Values.
type Filter struct {
	Column int      // the column's position, from 1
	Values []string // as rows store them, in ascending order
	Texts  []string // the same values, as a client would send them
}

// Flow limits the deliveries to all workers together. In a change a zero field keeps its value.
type Flow struct {
	Paused      Switch // in a consumer's description, On or zero
	MaxInFlight int    // 0 if there is no limit; in a change, NoLimit removes the limit
}

// IsSelective reports whether an entry's values decide if or when it is delivered.
func (w *Workers) IsSelective() bool { return w.Due != 0 || w.Filter != nil }

// IsExtended reports whether there are options that need Version8. w may be nil.
func (w *Workers) IsExtended() bool {
	return w != nil && (w.IsSelective() || w.For != 0 || w.Flow != Flow{})
}

// With returns a copy of w with the given changes applied.
func (w Workers) With(retries Retries, flow Flow) *Workers {
	w.Retries = w.Retries.with(retries)
	w.Flow = Flow{Paused: cmp.Or(flow.Paused, w.Paused), MaxInFlight: max(cmp.Or(flow.MaxInFlight, w.MaxInFlight), 0)}
	if w.Paused == Off {
		w.Paused = 0
	}
	return &w
}

// checkColumns returns an error if a schema has dropped a column that the options use. w may be nil.
func (w *Workers) checkColumns(schema *Schema) error {
	if w == nil || schema == nil {
		return nil
	}
	for i, c := range schema.Columns {
		if c.Dropped && (i+1 == w.Due || w.Filter != nil && i+1 == w.Filter.Column) {
			return columnError(ColumnConsumed, c.Name)
		}
	}
	return nil
}

// Retries say when an entry is delivered again. In a change, a zero field keeps its value.
type Retries struct {
	Timeout     time.Duration // how long a worker has to acknowledge an entry
	MaxAttempts int           // after this many failures, the entry is parked
	Delay       time.Duration // the delay after the first failure; it doubles with each further one
	MaxDelay    time.Duration // the upper limit of the delay
	// For is the least time from an entry's first failure until the entry is parked. In a change, NoLimit removes it.
	// It needs Version8.
	For time.Duration
}

// DefaultRetries returns the Retries of a consumer that sets none.
func DefaultRetries() Retries {
	return Retries{Timeout: 30 * time.Second, MaxAttempts: 5, Delay: time.Second, MaxDelay: 5 * time.Minute}
}

func (r Retries) with(change Retries) Retries {
	return Retries{
		Timeout: cmp.Or(change.Timeout, r.Timeout), MaxAttempts: cmp.Or(change.MaxAttempts, r.MaxAttempts),
		Delay: cmp.Or(change.Delay, r.Delay), MaxDelay: cmp.Or(change.MaxDelay, r.MaxDelay),
		For: max(cmp.Or(change.For, r.For), 0),
	}
}

// DelayAfter returns how long an entry waits after the given number of failed attempts.
func (r Retries) DelayAfter(attempts int) time.Duration {
	delay := r.Delay
	for ; attempts > 1 && delay < r.MaxDelay; attempts-- {
		delay = min(2*delay, r.MaxDelay)
	}
	return delay
}

// HasWorkers reports whether d is a consumer with readers = 'any'.
func (d Desc) HasWorkers() bool { return d.Consumer != nil && d.Consumer.Workers != nil }

// Sequenced reports whether a node claims d on behalf of all sessions, so that no session can.
func (d Desc) Sequenced() bool { return d.Shared || d.HasWorkers() }

func (d *Desc) changeWorkers(c *StreamAltered) {
	if d.HasWorkers() {
		next := *d.Consumer
		next.Workers = next.Workers.With(c.Retries, c.Flow)
		next.Unconfirmed = next.Unconfirmed && !c.Confirm
		d.Consumer = &next
	}
}

// Backlog summarizes the unfinished entries of a consumer with Workers.
type Backlog struct {
	InFlight, Delayed, Parked int
	// Oldest is the first entry that is not done, scheduled, parked, or behind a parked one. It may not exist yet.
	Oldest replication.EntryID
	// FinishedAt is when an entry was last acknowledged or given up, in µs since 1970; 0 if none was.
	FinishedAt uint64

	// Extended says that the record has the format of Version8. Otherwise the fields below are zero.
	Extended bool
	// Needed is the first entry that waits for its first attempt. If that entry is trimmed, the consumer is lost.
	Needed    replication.EntryID
	Finished  int   // how many of the stream's entries are known to need no delivery
	Blocked   int   // entries that wait behind a parked entry with the same key
	Scheduled int   // entries that wait for their due time
	NextDue   int64 // no scheduled entry is due before this time, in µs since 1970
	Full      bool  // no more entries are admitted, and most admitted ones are parked or delayed
}

// Dispatch is an entry of the log of a consumer with Workers. It begins like an Ack, so that the last entry of the log
// tells where the consumer stands.
//
//	| format | start id | entry | recovered | in flight | delayed | parked | oldest | finished at |
//	| needed | finished | blocked | scheduled | next due | full |      if it is Extended
//	| snapshot | log recovered | changes … |
type Dispatch struct {
	Ack
	Snapshot     replication.EntryID      // the entry of the log from which the queue's state is rebuilt
	LogRecovered replication.ConfigNumber // Config.Recovered of the log itself
	Changes      []byte                   // see package consumer/queue
}

func (r *Dispatch) format(c *coder) {
	form := byte(dispatchFormat)
	if r.Extended {
		form = extendedFormat
	}
	fixed8(c, &form)
	c.require(form == dispatchFormat || form == extendedFormat)
	store(c, &r.Extended, form == extendedFormat)
	uvarint(c, &r.StartID)
	c.position(&r.Position)
	uvarint(c, &r.InFlight)
	uvarint(c, &r.Delayed)
	uvarint(c, &r.Parked)
	uvarint(c, &r.Oldest)
	uvarint(c, &r.FinishedAt)
	if r.Extended {
		uvarint(c, &r.Needed)
		uvarint(c, &r.Finished)
		uvarint(c, &r.Blocked)
		uvarint(c, &r.Scheduled)
		uvarint(c, &r.NextDue)
		c.bool(&r.Full)
	}
	uvarint(c, &r.Snapshot)
	uvarint(c, &r.LogRecovered)
	if c.reading {
		r.Changes = c.in.Next(len(c.in.Rest()))
	} else {
		c.out = append(c.out, r.Changes...)
	}
}

// Encode returns the data of the entry.
func (r Dispatch) Encode() []byte { return encode(VersionNewest, r.format) }

// DecodeDispatch is the inverse of Dispatch.Encode. r.Changes points into data.
func DecodeDispatch(data []byte) (r Dispatch, err error) {
	err = decode(VersionNewest, data, r.format)
	return r, err
}

// consumerOptions reads or writes a byte of flags, followed by the Workers if there are any. Workers exist only in a
// cluster that has reached Version7.
func (c *coder) consumerOptions(of *Consumer) {
	const hold, workers, extended = 1, 2, 4
	var flags byte
	if of.Hold {
		flags |= hold
	}
	if of.Workers != nil {
		flags |= workers
	}
	if of.Workers.IsExtended() {
		flags |= extended
	}
	fixed8(c, &flags)
	store(c, &of.Hold, flags&hold != 0)
	if flags&workers != 0 {
		store(c, &of.Workers, new(Workers))
		c.bool(&of.Workers.Ordered)
		c.retries(&of.Workers.Retries)
		if flags&extended != 0 {
			c.extendedWorkers(of.Workers)
		}
	}
}

func (c *coder) extendedWorkers(w *Workers) {
	uvarint(c, &w.For)
	c.flow(&w.Flow)
	uvarint(c, &w.Due)
	optional(c, &w.Filter, func(f *Filter) {
		uvarint(c, &f.Column)
		c.strings(&f.Values)
		c.strings(&f.Texts)
	})
}

func (c *coder) flow(f *Flow) {
	uvarint(c, &f.Paused)
	uvarint(c, &f.MaxInFlight)
}

func (c *coder) retries(r *Retries) {
	uvarint(c, &r.Timeout)
	uvarint(c, &r.MaxAttempts)
	uvarint(c, &r.Delay)
	uvarint(c, &r.MaxDelay)
}
