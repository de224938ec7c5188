package health

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// consumerWatch finds the consumers that need an operator's attention, among the consumers of this node's streams.
//
// Reading a consumer's position costs a round trip, and there may be 10,000 consumers. A consumer is lost if a trim has
// passed its position. But a position only rises, so the position need not be read again until a trim passes the last
// one that was read. A consumer that keeps up is read about once in each period of retention.
type consumerWatch struct {
	cfg   Config
	known map[history]*position
}

// history identifies a period in which a consumer's position only rises: from one start or recovery to the next.
type history struct {
	startID     uint64
	stream, log replication.ConfigNumber
}

// position is what was last read of a consumer.
type position struct {
	entry   replication.EntryID
	problem Problem // "", ConsumerLost or ConsumerHolds
	askedAt time.Time
	// A consumer with a hold keeps retention from trimming the entries that it still needs. neededSince is no later
	// than the date of the first such entry. So the hold can delay a trim only once this time is older than the
	// retention.
	neededSince time.Time
}

// suspect is a consumer that may have a problem.
type suspect struct {
	*position
	log     state.Desc
	mayHold bool // the stream's retention may be waiting for this consumer
}

const (
	// A look reads at most positionsPerLook positions, beginning with those that were read longest ago.
	positionsPerLook = 200
	positionsAtOnce  = 16
	positionsTimeout = 3 * time.Second
)

func (w *consumerWatch) look(ctx context.Context, snapshot *state.Snapshot, self replication.NodeID, found chores) {
	w.findParked(ctx, snapshot, found)
	suspects := w.suspects(snapshot, self, found)
	slices.SortStableFunc(suspects, func(a, b suspect) int { return a.askedAt.Compare(b.askedAt) })
	ctx, cancel := context.WithTimeout(ctx, positionsTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(positionsAtOnce)
	for _, s := range suspects[:min(len(suspects), positionsPerLook)] {
		asking.Go(func() error { return w.read(ctx, s) })
	}
	_ = asking.Wait() // a consumer without a majority keeps its last problem, and has a finding of its own
	for _, s := range suspects {
		if s.problem == ConsumerLost || s.problem == ConsumerHolds && s.mayHold {
			found.add(s.problem, s.log.ID)
		}
	}
}

// findParked looks at the consumers with workers whose logs have a replica on this node.
func (w *consumerWatch) findParked(ctx context.Context, snapshot *state.Snapshot, found chores) {
	for d := range snapshot.Consumers() {
		if !d.HasWorkers() {
			continue
		}
		p, ok := w.cfg.Catalog.KnownProgress(ctx, d)
		if ok && p.Full {
			found.add(ConsumerFull, d.ID)
		}
		if ok && p.Parked > 0 {
			found.add(ConsumerParked, d.ID)
		}
	}
}

// suspects adds to the map found those problems that are visible in the catalog. It returns the consumers whose
// positions must be read to tell whether they have a problem.
func (w *consumerWatch) suspects(snapshot *state.Snapshot, self replication.NodeID, found chores) (list []suspect) {
	known := make(map[history]*position, len(w.known))
	for d := range snapshot.Consumers() {
		c := d.Consumer
		stream, exists := snapshot.StreamByID(c.Stream)
		switch {
		case c.Stream == 0, exists && !stream.Config.Has(self), !exists && !d.Config.Has(self):
		case !exists, c.Plugin != "" && stream.Config.Recovered != c.Start.Recovered:
			found.add(ConsumerLost, d.ID)
		case c.Unconfirmed:
			found.add(ConsumerUnconfirmed, d.ID)
		default:
			key := history{c.StartID, stream.Config.Recovered, d.Config.Recovered}
			p := w.known[key]
			if p == nil {
				p = &position{entry: snapshot.StartOf(c)}
			}
			known[key] = p
			b, _ := w.cfg.Engine.Known(stream.ID)
			mayHold := c.Hold && p.entry < b.Commit && w.isExpired(stream, p.neededSince)
			_, lossAhead := stream.Lost().Among(p.entry+1, b.Commit)
			if p.entry+1 < b.First || mayHold || lossAhead {
				list = append(list, suspect{p, d, mayHold})
			}
		}
	}
	w.known = known
	return list
}

// read brings the position of a suspect up to date.
func (w *consumerWatch) read(ctx context.Context, s suspect) error {
	if ctx.Err() != nil {
		return ctx.Err() // this consumer will be among the first that the next look reads
	}
	s.askedAt = time.Now()
	status, err := consumer.Service{Catalog: w.cfg.Catalog, Engine: w.cfg.Engine}.Status(ctx, s.log)
	if err != nil {
		return err
	}
	s.entry, s.problem = status.Entry, ""
	switch {
	case status.Lost, status.AtAbandoned():
		s.problem = ConsumerLost
	case s.mayHold && status.Lag == 0:
		s.neededSince = w.cfg.Engine.TimeOfDay(s.askedAt)
	case s.mayHold:
		at, err := w.appendedAt(ctx, status.Stream, status.Entry+1)
		if err != nil {
			return err
		}
		s.neededSince = at
		if w.isExpired(status.Stream, at) {
			s.problem = ConsumerHolds
		}
	}
	return nil
}

// isExpired reports whether a time is past a stream's retention.
func (w *consumerWatch) isExpired(stream state.Desc, at time.Time) bool {
	return stream.Retention.Age > 0 && w.cfg.Engine.TimeOfDay(time.Now()).Sub(at) > stream.Retention.Age
}

func (w *consumerWatch) appendedAt(ctx context.Context, stream state.Desc, id replication.EntryID) (time.Time, error) {
	scan, err := w.cfg.Engine.Read(ctx, engine.ReadRequest{Stream: stream.ID, Config: stream.Config, From: id, To: id, NoData: true})
	if err != nil {
		return time.Time{}, err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		return time.Time{}, cmp.Or(scan.Err(), io.EOF)
	}
	return time.UnixMicro(scan.Entry().AppendedAt), nil
}
