package state

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// Consumer marks a stream as the log of a consumer: its entries are the positions that a reader of another stream has
// acknowledged (position.go). Such a log is claimed, placed, repaired and recovered like any stream, but Snapshot.Stream
// and Snapshot.Streams leave it out. A Consumer is never changed in place.
type Consumer struct {
	// Stream is the stream that the consumer reads. For a replication slot, it is 0 until the slot is bound to a
	// stream. A slot may outlive its stream. Any other consumer outlives its stream only if a recovery of the catalog
	// loses the stream.
	Stream replication.StreamID
	Hold   bool     // Retention.Age does not trim entries that the consumer has not read: see control/retention
	Plugin string   // the output plugin of a replication slot; "" for other consumers
	Start  Position // the position at which it was created, bound or restarted
	// StartID rises with each new Start. Acknowledgements with an earlier StartID are ignored.
	StartID   uint64
	StartedAt time.Time
	NamedAt   time.Time // when it was created or last renamed
	// Unconfirmed says that a recovery of the catalog or a restore may have lost a later Start, so that the position may be
	// ahead of the reader's work. The consumer cannot be claimed until it is restarted.
	Unconfirmed bool
	// FormerNames are the earlier names of the consumer's stream. No other stream can get them: see former_names.go.
	FormerNames []string
	Workers     *Workers // nil if the consumer has a single reader
}

// child is a consumer of a stream.
type child struct{ stream, log replication.StreamID }

func (a child) before(b child) bool {
	return a.stream < b.stream || a.stream == b.stream && a.log < b.log
}

// Consumer finds a consumer by its name.
func (s *Snapshot) Consumer(name string) (Desc, bool) { return s.Find(Ref{Name: name, Consumer: true}) }

// Consumers yields all consumers in the order of their names.
func (s *Snapshot) Consumers() iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.consumers.Scan(func(_ string, d *Desc) bool { return yield(*d) })
	}
}

// ConsumersOf yields the consumers of a stream, the oldest first.
func (s *Snapshot) ConsumersOf(stream replication.StreamID) iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		s.children.Ascend(child{stream: stream}, func(c child) bool {
			d, _ := s.byID.Get(c.log)
			return c.stream == stream && yield(*d)
		})
	}
}

// Logs yields everything that has replicas, except the system stream: first the nameless tables of prepared commits,
// then the streams, and then the consumers.
func (s *Snapshot) Logs() iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		for _, d := range s.nameless() {
			if !yield(d) {
				return
			}
		}
		for d := range s.Streams() {
			if !yield(d) {
				return
			}
		}
		s.Consumers()(yield)
	}
}

// ConsumerStarted gives a consumer a new start position. It is the change for catalog.Statements.StartConsumer.
type ConsumerStarted struct {
	ID     replication.StreamID
	Stream replication.StreamID
	Start  Position
}

func (f *Fold) startConsumer(e *replication.Entry, c *ConsumerStarted) Outcome {
	d, ok := f.now.StreamByID(c.ID)
	switch {
	case !ok || d.Consumer == nil:
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	case c.Stream == 0 || d.Consumer.Stream != 0 && d.Consumer.Stream != c.Stream:
		return Outcome{Err: Invalid("The consumer reads another stream.", "")}
	}
	next := *d.Consumer
	next.Stream, next.Start, next.StartID = c.Stream, c.Start, uint64(f.now.lastID())
	next.StartedAt, next.Unconfirmed = time.UnixMicro(e.AppendedAt).UTC(), false
	if err := f.now.checkStart(&next); err != nil {
		return Outcome{Err: err}
	}
	d.Consumer = &next
	marks := f.markPending(&d)
	f.put(&d)
	return Outcome{Desc: d, Pending: marks}
}

// addConsumer makes a new stream the log of a consumer.
func (f *Fold) addConsumer(d *Desc, c Consumer) {
	c.StartID, c.StartedAt, c.NamedAt = uint64(d.ID), d.CreatedAt, d.CreatedAt
	// The consumer's reader may still use a former name of its stream. If that name now belongs to another stream,
	// the reader could acknowledge the wrong stream's entries (former_names.go). So the consumer starts unconfirmed.
	for _, name := range c.FormerNames {
		if other, taken := f.now.Stream(name); taken && other.ID != c.Stream {
			c.Unconfirmed = true
		}
	}
	d.Consumer, d.Access = &c, rights.Access{Owner: d.Access.Owner} // default privileges are for streams
	stream, _ := f.now.StreamByID(c.Stream)
	if i := slices.Index(stream.Awaited, d.Name); i >= 0 {
		stream.Awaited = slices.Concat(stream.Awaited[:i], stream.Awaited[i+1:])
		f.put(&stream)
	}
}

// doubtPosition makes a consumer Unconfirmed. A slot is left as it is, because any recovery of its stream invalidates
// the slot anyway.
func (d *Desc) doubtPosition() {
	if d.Consumer != nil && d.Consumer.Plugin == "" {
		d.Consumer = new(*d.Consumer)
		d.Consumer.Unconfirmed = true
	}
}

// checkStart returns an error if a consumer's stream has been dropped or recovered since the statement chose the
// Start, or if its columns do not suit the consumer.
func (s *Snapshot) checkStart(c *Consumer) error {
	if c == nil || c.Stream == 0 {
		return nil
	}
	switch stream, ok := s.byID.Get(c.Stream); {
	case !ok || stream.Consumer != nil:
		return Invalid("The stream of the consumer was dropped.", "")
	case stream.IsRecovering() || stream.Config.Recovered != c.Start.Recovered:
		return Invalid("The stream was recovered while the statement ran.", "Repeat the statement.")
	default:
		return c.Workers.checkColumns(stream.Schema)
	}
}

// rename gives a stream or a consumer a new name. e is the entry that renames it.
func (d *Desc) rename(e *replication.Entry, name string) {
	d.Name, d.Named = name, e.ID
	if d.Consumer != nil {
		d.Consumer = new(*d.Consumer)
		d.Consumer.NamedAt = time.UnixMicro(e.AppendedAt).UTC()
	}
}

// hold changes the Hold of a consumer.
func (d *Desc) hold(hold Switch) {
	if d.Consumer != nil {
		next := *d.Consumer
		next.Hold = hold.apply(next.Hold)
		d.Consumer = &next
	}
}

// MayDropTogether checks whether the listed streams can be dropped without CASCADE. It returns an error if one of
// them has a consumer that is not in the list.
func (s *Snapshot) MayDropTogether(list []rights.Stream) error {
	dropped := make(map[replication.StreamID]bool)
	for _, stream := range list {
		dropped[stream.ID] = true
	}
	for _, stream := range list {
		others := slices.DeleteFunc(slices.Collect(s.ConsumersOf(stream.ID)), func(c Desc) bool { return dropped[c.ID] })
		if d, exists := s.StreamByID(stream.ID); exists && len(others) > 0 {
			return errConsumed(&d, others)
		}
	}
	return nil
}

// consumersShown is how many consumers an error names.
const consumersShown = 5

// errConsumed returns the error for a drop of a stream that still has the given consumers.
func errConsumed(stream *Desc, consumers []Desc) error {
	var names []string
	for _, d := range consumers[:min(len(consumers), consumersShown)] {
		names = append(names, quote.Line(d.Name))
	}
	if len(consumers) > consumersShown {
		names = append(names, "…")
	}
	err := stream.Ref().ErrorOf("drop", api.KindConsumed)
	err.Detail = fmt.Sprintf("It has %s: %s.", plural.Count(len(consumers), "consumer", "consumers"), strings.Join(names, ", "))
	return err
}

// dropConsumers drops the consumers of a stream, and returns them. Replication slots are kept: a subscriber has to
// learn that its slot is lost, and expects to drop the slot itself.
func (f *Fold) dropConsumers(consumers []Desc) []Desc {
	dropped := slices.DeleteFunc(consumers, func(d Desc) bool { return d.Consumer.Plugin != "" })
	for i := range dropped {
		f.remove(&dropped[i])
	}
	return dropped
}
