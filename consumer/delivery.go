package consumer

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// Delivery tracks which entries of the stream a Reader is known to have received. A reader in SQL finds its entries
// with a query of its own, and a query without a plain lower bound begins at the first entry that is kept:
//
//  1. The reader is at entry 5, and the stream is trimmed to entry 16.
//  2. Its query returns entries 16 to 20, without an error.
//  3. An acknowledgement of 20 would pass over 6 to 15.
//
// That acknowledgement is right only if the reader got those entries before the trim. The Reader's goroutine owns the
// Delivery and its Scans.
type Delivery struct {
	reader  *Reader
	startID uint64 // the StartID of the consumer when got was set; a restart invalidates got
	// The reader has received every entry that it wants between its position and this entry.
	got replication.EntryID
}

// NewDelivery returns the Delivery of a reader that has not received any entry yet.
func NewDelivery(r *Reader) *Delivery { return &Delivery{reader: r} }

// Through returns the highest id up to which every entry is acknowledged or delivered.
func (d *Delivery) Through() replication.EntryID {
	if d.startID != d.reader.at.StartID {
		return d.reader.Position()
	}
	return max(d.got, d.reader.Position())
}

// Got notes that a query has returned an entry.
func (d *Delivery) Got(id replication.EntryID) { d.Scan(id).Passed(id) }

// Scan is one ascending scan of the reader's stream. The query must return each entry that it wants before it advances
// the scan, so that an entry that the scan has passed counts as delivered.
type Scan struct {
	delivery *Delivery
	startID  uint64
	from     replication.EntryID
}

// Scan notes that a scan begins. The parameter from is the lower bound of the scan's query.
func (d *Delivery) Scan(from replication.EntryID) Scan {
	return Scan{delivery: d, startID: d.reader.at.StartID, from: from}
}

// Passed notes that the scan has reached an entry. The entry counts as delivered only if the scan began at or before
// the first undelivered entry, and the consumer was not restarted since.
func (s Scan) Passed(id replication.EntryID) {
	d := s.delivery
	if through := d.Through(); s.from <= through+1 && s.startID == d.reader.at.StartID {
		d.got, d.startID = max(through, id), s.startID
	}
}

// Check fails with KindTrimmed if this node knows that entries were trimmed before they were delivered.
func (d *Delivery) Check() error {
	r := d.reader
	b, _ := r.service.Engine.Known(r.at.Stream.ID)
	if d.Through()+1 >= b.First {
		return nil
	}
	return LostError(r.at.Log, d.Through(), b.First)
}

// MayAck returns an error if an acknowledgement of n would pass over entries that were trimmed before they were delivered.
// It leaves all other checks to Reader.Ack.
func (d *Delivery) MayAck(ctx context.Context, n replication.EntryID) error {
	r := d.reader
	stream, err := r.stream()
	if err != nil || n <= d.Through() {
		return err
	}
	// The reader got its entries some other way, perhaps from a node that knows of a later trim. Ask the stream's
	// members for news of such a trim. The error is ignored, because a stream without a majority cannot be trimmed.
	_, _ = r.service.Engine.ReadPoint(ctx, stream.ID, stream.Config)
	lost := d.Check()
	if lost == nil {
		return nil
	}
	if err := r.Renew(ctx); err != nil { // a successor may have acknowledged those entries
		return r.at.Log.Ref().Named(err)
	}
	return lost
}
