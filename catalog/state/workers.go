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
}

// Retries say when an entry is delivered again. In a change, a zero field keeps its value.
type Retries struct {
	Timeout     time.Duration // for a worker to acknowledge an entry
	MaxAttempts int           // after so many failures the entry is parked
	Delay       time.Duration // after the first failure; it doubles with each further one
	MaxDelay    time.Duration // where the doubling ends
}

// DefaultRetries returns the Retries of a consumer that sets none.
func DefaultRetries() Retries {
	return Retries{Timeout: 30 * time.Second, MaxAttempts: 5, Delay: time.Second, MaxDelay: 5 * time.Minute}
}

// With returns r after a change.
func (r Retries) With(change Retries) Retries {
	return Retries{
		Timeout: cmp.Or(change.Timeout, r.Timeout), MaxAttempts: cmp.Or(change.MaxAttempts, r.MaxAttempts),
		Delay: cmp.Or(change.Delay, r.Delay), MaxDelay: cmp.Or(change.MaxDelay, r.MaxDelay),
	}
}

// DelayAfter returns how long an entry waits after so many failed attempts.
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

func (d *Desc) changeRetries(change Retries) {
	if d.HasWorkers() {
		next := *d.Consumer
		next.Workers = &Workers{Ordered: next.Workers.Ordered, Retries: next.Workers.With(change)}
		d.Consumer = &next
	}
}

// Backlog sums up the unfinished entries of a consumer with Workers.
type Backlog struct {
	InFlight, Delayed, Parked int
	// Oldest is the first entry that is not done, parked, or behind a parked one. It may not exist yet.
	Oldest replication.EntryID
	// FinishedAt is when an entry was last acknowledged or given up, in µs since 1970; 0 if none was.
	FinishedAt uint64
}

// Dispatch is an entry of the log of a consumer with Workers. It begins like an Ack, so that the last entry of the log
// tells where the consumer stands.
//
//	| format | start id | entry | recovered | in flight | delayed | parked | oldest | finished at |
//	| snapshot | log recovered | changes … |
type Dispatch struct {
	Ack
	Snapshot     replication.EntryID      // the entry of the log with which a fold begins
	LogRecovered replication.ConfigNumber // Config.Recovered of the log itself
	Changes      []byte                   // see package consumer/queue
}

func (r *Dispatch) format(c *coder) {
	form := byte(dispatchFormat)
	fixed8(c, &form)
	c.require(form == dispatchFormat)
	uvarint(c, &r.StartID)
	c.position(&r.Position)
	uvarint(c, &r.InFlight)
	uvarint(c, &r.Delayed)
	uvarint(c, &r.Parked)
	uvarint(c, &r.Oldest)
	uvarint(c, &r.FinishedAt)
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

// DecodeDispatch is the inverse of Dispatch.Encode. The Changes are part of data.
func DecodeDispatch(data []byte) (r Dispatch, err error) {
	err = decode(VersionNewest, data, r.format)
	return r, err
}

// consumerOptions is a byte of flags, and the Workers if there are any. Only a cluster that has had Version7 has those.
func (c *coder) consumerOptions(of *Consumer) {
	const hold, workers = 1, 2
	var flags byte
	if of.Hold {
		flags |= hold
	}
	if of.Workers != nil {
		flags |= workers
	}
	fixed8(c, &flags)
	store(c, &of.Hold, flags&hold != 0)
	if flags&workers != 0 {
		store(c, &of.Workers, new(Workers))
		c.bool(&of.Workers.Ordered)
		c.retries(&of.Workers.Retries)
	}
}

func (c *coder) retries(r *Retries) {
	uvarint(c, &r.Timeout)
	uvarint(c, &r.MaxAttempts)
	uvarint(c, &r.Delay)
	uvarint(c, &r.MaxDelay)
}
