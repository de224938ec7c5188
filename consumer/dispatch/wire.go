package dispatch

import (
	"errors"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

// Verb is what a call asks for. The numbers are part of the wire format.
type Verb uint8

const (
	receive  Verb = iota + 1
	repeat        // a receive whose outcome was unknown
	giveBack      // returns the part of a batch that no client has seen
	Ack
	Retry
	Renew
	Unpark
	UnparkAll
	Skip
	SkipAll
	Postpone
	Park
	Hasten
	HastenAll
	Cancel
	SkipTrimmed
	countWorkers
	load // loads the state from a backup
	// CancelRunning is like Cancel, but also cancels entries that are in flight.
	CancelRunning
	// writeSnapshot makes the round's record a snapshot.
	writeSnapshot
)

// call is a request to a dispatcher. Numbers are uvarints, and texts and lists follow their length.
//
//	receive, repeat    | verb | token | node | limit | entry | recovered | name |
//	giveBack           likewise
//	Ack, Retry, Renew  | verb | delay + 1 | error | receipts | (entry | token | history) … |
//	Postpone, Park     likewise
//	Cancel             | verb | entries | (entry | due | excluded | key) … |
//	CancelRunning      likewise
//	load               | verb | entry | snapshot |
//	the others         | verb | entries | entry … |
//
// A call ends with | session | first | recovered |.
type call struct {
	Settlement
	worker queue.Worker
	limit  int
	// The field at is the stream's commit as the worker's node knows it. For giveBack it is instead the last entry
	// that the worker keeps. For load it is the last entry for which the snapshot is valid.
	at        state.Position
	entries   []replication.EntryID
	cancelled []queue.Entry
	snapshot  []byte

	// The first kept entry of the stream, as of recovery at.Recovered; 0 if the sender has not looked.
	first replication.EntryID
}

func (c *call) receives() bool { return c.Verb == receive || c.Verb == repeat }

func (c *call) encode() []byte {
	b := append(make([]byte, 0, 64+20*len(c.Receipts)), byte(c.Verb))
	switch c.Verb {
	case receive, repeat, giveBack:
		b = codec.AppendUvarints(b, c.worker.Token, uint64(c.worker.Node), uint64(c.limit),
			uint64(c.at.Entry), uint64(c.at.Recovered))
		b = codec.AppendString(b, c.worker.Name)
	case Ack, Retry, Renew, Postpone, Park:
		b = codec.AppendString(codec.AppendUvarints(b, uint64(c.Delay+1)), queue.Clip(c.Error, queue.ErrorMax))
		b = codec.AppendUvarints(b, uint64(len(c.Receipts)))
		for _, r := range c.Receipts {
			b = codec.AppendUvarints(b, uint64(r.Entry), r.token, uint64(r.history))
		}
	case Cancel, CancelRunning:
		b = codec.AppendUvarints(b, uint64(len(c.cancelled)))
		for _, e := range c.cancelled {
			b = codec.AppendString(codec.AppendUvarints(b, uint64(e.ID), uint64(e.Due), bit(e.Excluded)), string(e.Key))
		}
	case load:
		b = append(codec.AppendUvarints(b, uint64(c.at.Entry), uint64(len(c.snapshot))), c.snapshot...)
	default:
		b = appendList(b, c.entries)
	}
	return codec.AppendUvarints(b, uint64(c.worker.Session), uint64(c.first), uint64(c.at.Recovered))
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

func (c *call) decode(b []byte) error {
	d := codec.NewDecoder(b)
	c.Verb = Verb(d.Byte())
	switch c.Verb {
	case receive, repeat, giveBack:
		c.worker.Token, c.worker.Node, c.limit = d.Uvarint(), replication.NodeID(d.Uvarint()), int(d.Uvarint())
		c.at = state.Position{Entry: replication.EntryID(d.Uvarint()), Recovered: replication.ConfigNumber(d.Uvarint())}
		c.worker.Name = string(d.Bytes())
	case Ack, Retry, Renew, Postpone, Park:
		c.Delay, c.Error = time.Duration(d.Uvarint())-1, string(d.Bytes())
		c.Receipts = make([]Receipt, d.Count(3))
		for i := range c.Receipts {
			c.Receipts[i] = Receipt{replication.EntryID(d.Uvarint()), d.Uvarint(), history(d.Uvarint())}
		}
	case Cancel, CancelRunning:
		c.cancelled = make([]queue.Entry, d.Count(4))
		for i := range c.cancelled {
			c.cancelled[i] = queue.Entry{ID: replication.EntryID(d.Uvarint()), Due: int64(d.Uvarint()),
				Excluded: d.Uvarint() != 0, Key: d.Bytes()}
		}
	case load:
		c.at.Entry, c.snapshot = replication.EntryID(d.Uvarint()), d.Bytes()
	case Unpark, UnparkAll, Skip, SkipAll, Hasten, HastenAll, SkipTrimmed, countWorkers, writeSnapshot:
		c.entries = readList[replication.EntryID](&d)
	default:
		d.Fail(errors.New("unknown verb"))
	}
	c.worker.Session = uint32(d.Uvarint())
	c.first, c.at.Recovered = replication.EntryID(d.Uvarint()), replication.ConfigNumber(d.Uvarint())
	return d.Finish()
}

// outlook tells a worker's node what its next receive would get. The numbers are part of the wire format.
type outlook uint8

const (
	drained   outlook = iota // nothing, until the dispatcher rings
	ready                    // entries
	searching                // perhaps entries: the dispatcher has more of the stream to read
	clogged                  // nothing: parked entries fill the queue
	// unconfirmed means that the position needs confirming (see state.Consumer). reply.failure has the next entry.
	unconfirmed
	unreadable // nothing: the stream cannot be read, and reply.failure says why
	jammed     // nothing: delayed entries fill the queue
	bereft     // nothing, and parked entries have just been found to be trimmed
	refused    // a Cancel has no room, or a load comes too late
	outdated   // the caller and the dispatcher know different recoveries of the stream
)

// reply answers a call.
//
//	| outlook | history | recovered | kind | entry | first | deliveries | (entry | attempt) … | verdicts … | entries … |
//
// It ends with | alone | workers |. If alone is set, the batch has exactly one entry (see queue.Delivery).
type reply struct {
	outlook    outlook
	history    history
	recovered  replication.ConfigNumber // the stream's last recovery
	failure    failure
	deliveries []queue.Delivery
	verdicts   []queue.Verdict       // for each receipt
	entries    []replication.EntryID // the entries that the call changed
	workers    int                   // for countWorkers
}

// failure has the fields of an engine.Error about a read of the stream.
type failure struct {
	kind         engine.Kind
	entry, first replication.EntryID
}

func (r *reply) encode() []byte {
	b := codec.AppendUvarints(make([]byte, 0, 32+6*len(r.deliveries)), uint64(r.outlook), uint64(r.history),
		uint64(r.recovered), uint64(r.failure.kind), uint64(r.failure.entry), uint64(r.failure.first), uint64(len(r.deliveries)))
	for _, d := range r.deliveries {
		b = codec.AppendUvarints(b, uint64(d.ID), uint64(d.Attempt))
	}
	b = appendList(appendList(b, r.verdicts), r.entries)
	return codec.AppendUvarints(b, bit(len(r.deliveries) > 0 && r.deliveries[0].Alone), uint64(r.workers))
}

func (r *reply) decode(b []byte) error {
	d := codec.NewDecoder(b)
	r.outlook, r.history, r.recovered = outlook(d.Uvarint()), history(d.Uvarint()), replication.ConfigNumber(d.Uvarint())
	r.failure = failure{engine.Kind(d.Uvarint()), replication.EntryID(d.Uvarint()), replication.EntryID(d.Uvarint())}
	r.deliveries = make([]queue.Delivery, d.Count(2))
	for i := range r.deliveries {
		r.deliveries[i] = queue.Delivery{ID: replication.EntryID(d.Uvarint()), Attempt: int(d.Uvarint())}
	}
	r.verdicts, r.entries = readList[queue.Verdict](&d), readList[replication.EntryID](&d)
	alone := d.Uvarint() != 0
	if alone && len(r.deliveries) > 0 {
		r.deliveries[0].Alone = true
	}
	r.workers = int(d.Uvarint())
	return d.Finish()
}

func appendList[N ~uint8 | ~uint64](b []byte, list []N) []byte {
	b = codec.AppendUvarints(b, uint64(len(list)))
	for _, n := range list {
		b = codec.AppendUvarints(b, uint64(n))
	}
	return b
}

func readList[N ~uint8 | ~uint64](d *codec.Decoder) []N {
	list := make([]N, d.Count(1))
	for i := range list {
		list[i] = N(d.Uvarint())
	}
	return list
}
