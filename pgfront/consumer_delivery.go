package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/replication"
)

// readerScan is an ascending scan in a session that has claimed consumers. It tells their deliveries how far it has come.
type readerScan struct {
	stream string
	last   replication.EntryID
	scans  []consumer.Scan // one for each consumer of the stream, if the scan delivers
}

// BeginScan is reading.Consumers'.
func (cs *claims) BeginScan(stream *state.Desc, spec relation.ScanSpec) reading.Delivery {
	if spec.Descending {
		return nil
	}
	scan := &readerScan{stream: stream.Name}
	for c := range cs.All() {
		if c.delivery != nil && c.reader.Stream().ID == stream.ID {
			c.rightStream = true
			if spec.Returned && spec.Entries.From > 0 { // others count by the ids that they return: see returnedIDs
				scan.scans = append(scan.scans, c.delivery.Scan(replication.EntryID(spec.Entries.From)))
			}
		}
	}
	cs.lastScan = scan
	return scan
}

func (s *readerScan) Passed(id replication.EntryID) {
	s.last = id
	for _, scan := range s.scans {
		scan.Passed(id)
	}
}

// returnedID is a column of a result that is the entry_id of a consumer's stream.
type returnedID struct {
	column   int
	delivery *consumer.Delivery
}

// returnedIDs finds such columns. They tell what a reader has got, whatever its query has done to find it.
func (cs *claims) returnedIDs(fields []query.Field) (ids []returnedID) {
	if !cs.consumes {
		return nil
	}
	for c := range cs.All() {
		for i, f := range fields {
			if c.delivery != nil && f.TableOID == streamOID(c.reader.Stream().ID) && f.Number == reading.EntryColumn+1 {
				ids = append(ids, returnedID{i, c.delivery})
			}
		}
	}
	return ids
}

func (r returnedID) sent(row []query.Value) {
	if id := row[r.column]; !id.IsNull() {
		r.delivery.Got(replication.EntryID(id.Int()))
	}
}

// checkDelivered returns an error if an ACK of n would skip trimmed entries.
func (s *session) checkDelivered(ctx context.Context, c *claim, n replication.EntryID) error {
	if c.delivery == nil {
		return nil
	}
	ctx, cancel := s.server.bounded(ctx, s.settings.AppendTimeout(), "renew", *c.Desc())
	defer cancel()
	return ended(ctx, c.Note(c.delivery.MayAck(ctx, n)))
}

// checkRead finds the hazard of an ACK that covers entries which the session has not read. The client may have read them
// in another session, so a claim gets only one warning.
func (cs *claims) checkRead(ctx context.Context, c *claim, n replication.EntryID) error {
	if c.delivery == nil || n <= c.delivery.Through() || !c.warned.Due(cs.hazards, hazard.UnreadAck) {
		return nil
	}
	if err := c.reader.MayAck(ctx, n); err != nil { // such an error says more
		return ended(ctx, c.Note(err))
	}
	name, stream, unread := c.Desc().Name, c.reader.Stream().Name, c.delivery.Through()+1
	warning := pgerror.Newf(pgerrcode.Warning, "ACK of consumer \"%s\" covers entries that this session has not read", name).
		WithDetail("Entry %d of stream \"%s\" is the first of them.", unread, stream).
		WithHint("Acknowledge only what RECEIVE has returned. To skip entries, use ALTER CONSUMER %s RESTART FROM %d.",
			quote.Name(name), n+1)
	if scan := cs.lastScan; !c.rightStream && scan != nil && scan.last == n {
		warning = pgerror.Newf(pgerrcode.Warning, "consumer \"%s\" is not a consumer of stream \"%s\"", name, scan.stream).
			WithDetail("This session has read that stream up to entry %d, and nothing of the consumer's stream \"%s\".", n, stream).
			WithHint("Read the stream that CLAIM CONSUMER returns. To get skipped entries, use ALTER CONSUMER %s RESTART FROM %d.",
				quote.Name(name), unread)
	}
	return c.warned.Check(cs.hazards, hazard.UnreadAck, warning)
}
