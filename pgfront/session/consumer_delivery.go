package session

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// readerScan tracks an ascending scan of a stream in a session that has claimed consumers of that stream. It reports
// the scan's progress to each consumer's Delivery.
type readerScan []consumer.Scan

// BeginScan implements reading.Consumers.
func (cs *Claims) BeginScan(stream *state.Desc, spec relation.ScanSpec) reading.Delivery {
	// Only an ascending scan that has a lower bound, and whose rows go to the client, is tracked here. Other scans are
	// tracked by the ids that they return: see ReturnedIDs.
	if spec.Descending || !spec.Returned || spec.Entries.From <= 0 {
		return nil
	}
	var scan readerScan
	for c := range cs.All() {
		if c.delivery != nil && c.reader.Stream().ID == stream.ID {
			scan = append(scan, c.delivery.Scan(replication.EntryID(spec.Entries.From)))
		}
	}
	return scan
}

func (s readerScan) Passed(id replication.EntryID) {
	for _, scan := range s {
		scan.Passed(id)
	}
}

// ReturnedID is a result column that holds the entry_id of a consumer's stream.
type ReturnedID struct {
	column   int
	delivery *consumer.Delivery
}

// ReturnedIDs finds the result columns that hold the entry_id of a claimed consumer's stream. Their values show which
// entries the client has received, however the query found them.
func (cs *Claims) ReturnedIDs(fields []query.Field) (ids []ReturnedID) {
	if !cs.consumes {
		return nil
	}
	for c := range cs.All() {
		for i, f := range fields {
			if c.delivery != nil && f.TableOID == StreamOID(c.reader.Stream().ID) && f.Number == reading.EntryColumn+1 {
				ids = append(ids, ReturnedID{i, c.delivery})
			}
		}
	}
	return ids
}

func (r ReturnedID) Sent(row []query.Value) {
	if id := row[r.column]; !id.IsNull() {
		r.delivery.Got(replication.EntryID(id.Int()))
	}
}

// checkDelivered returns an error if an ACK of n would skip trimmed entries.
func (s *Session) checkDelivered(ctx context.Context, c *Claim, n replication.EntryID) error {
	if c.delivery == nil {
		return nil
	}
	ctx, cancel := s.node.Bounded(ctx, s.settings.AppendTimeout(), "renew", *c.Desc())
	defer cancel()
	return failure.Ended(ctx, c.Note(c.delivery.MayAck(ctx, n)))
}
