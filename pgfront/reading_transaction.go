package pgfront

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowcodec"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// readingTransaction implements reading.Transaction.
type readingTransaction struct{ *session }

func (s readingTransaction) StatementBegan() time.Time { return s.tx.statementAt }
func (s readingTransaction) SeesNothing() bool         { return s.tx.seesNothing }
func (s readingTransaction) ChargePin() error          { return s.tx.note(s.account, noteBytes) }
func (s readingTransaction) Buffered() int             { return len(s.tx.group.payloads) }

func (s readingTransaction) Pins() *reading.Pins {
	level := s.settings.Isolation()
	if (level != settings.RepeatableRead && level != settings.Serializable) || s.settings.ReadsAside() {
		return nil // a copy that is set aside never changes
	}
	if s.tx.pins == nil {
		s.tx.pins = s.reads.NewPins()
	}
	return s.tx.pins
}

func (s readingTransaction) Appends(id replication.StreamID) reading.Appends {
	switch g := &s.tx.group; {
	case g.empty() || g.desc().ID != id:
		return reading.Appends{}
	case g.shared != nil:
		return reading.Appends{Rows: len(g.payloads)}
	default:
		return reading.Appends{Rows: len(g.payloads), First: g.first}
	}
}

// Decide waits for the session's earlier appends, so that the rows of its transaction follow the committed ones
// without a hole.
func (s readingTransaction) Decide(ctx context.Context, stream *reading.Stream) error {
	g := &s.tx.group
	switch {
	case g.empty() || g.desc().ID != stream.Planned().ID:
		return nil
	case g.shared == nil:
		return s.waits.decided(ctx, g.claim)
	}
	return s.pending(stream, len(g.payloads)).decide(ctx)
}

func (s readingTransaction) Rows(ctx context.Context, own reading.OwnRows, spec relation.ScanSpec) (rows [][]query.Value, _ error) {
	g, desc := &s.tx.group, own.Stream.Planned()
	n := min(own.Count, s.Appends(desc.ID).Rows)
	if n == 0 {
		return nil, nil
	}
	if g.shared != nil {
		return s.pending(own.Stream, n).decoded(ctx, spec, own.Commit)
	}
	s.out.reply.fixTerm() // the term in these rows cannot be revised together with that in RETURNING
	entry, decoder := g.told(), rowcodec.NewDecoder(desc.Schema, nil)
	for _, data := range g.payloads[:n] {
		if id := int64(entry.id); id >= spec.Entries.From && id <= spec.Entries.To {
			row, err := entry.with(data, decoder, len(own.Stream.Desc().Columns))
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}
		entry.id++
	}
	return rows, nil
}

func (s readingTransaction) CountPending(ctx context.Context, own reading.OwnRows, spec relation.ScanSpec) (int64, error) {
	rows, err := s.pending(own.Stream, own.Count).matching(ctx, spec, own.Commit)
	return int64(len(rows)), err
}
