package session

import (
	"context"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// readingBuffer implements reading.Buffer.
type readingBuffer struct{ *Session }

func (s readingBuffer) Appends() reading.Appends {
	switch g := &s.tx.group; {
	case g.Empty():
		return reading.Appends{}
	case g.shared != nil:
		return reading.Appends{Stream: g.desc().ID, Rows: len(g.payloads)}
	default:
		return reading.Appends{Stream: g.desc().ID, Rows: len(g.payloads), First: g.first}
	}
}

func (s readingBuffer) Count(stream replication.StreamID) int {
	if g := s.tx.rowsOf(stream); g != nil {
		return len(g.payloads)
	}
	return 0
}

func (s readingBuffer) IsDrafted(stream replication.StreamID) bool {
	_, changed := s.tx.draft.changes().Table(stream)
	return changed
}

// Decide waits for the session's earlier appends, so that the rows of its transaction follow the committed ones
// without a hole.
func (s readingBuffer) Decide(ctx context.Context, stream *reading.Stream) error {
	g := &s.tx.group
	switch {
	case g.Empty() || g.desc().ID != stream.Planned().ID:
		return nil
	case g.shared == nil:
		return s.waits.decided(ctx, g.claim)
	}
	return s.pending(stream, len(g.payloads)).decide(ctx)
}

func (s readingBuffer) Rows(ctx context.Context, own reading.OwnRows, spec relation.ScanSpec) (rows [][]query.Value, _ error) {
	desc := own.Stream.Planned()
	g, n := s.tx.rowsOf(desc.ID), min(own.Count, s.Count(desc.ID))
	if n == 0 {
		return nil, nil
	}
	if g.shared != nil {
		return s.pending(own.Stream, n).decoded(ctx, spec, own.Commit)
	}
	s.out.reply.fixTerm() // unlike the term in RETURNING, the term in these rows cannot be revised later
	entry, decoder := g.told(s.showsDate(&spec)), rowcodec.NewDecoder(desc.Schema, nil)
	for _, data := range g.payloads[:n] {
		if id := int64(entry.id); id >= spec.Entries.From && id <= spec.Entries.To {
			if !g.isDated() && spec.Needs(reading.AppendedColumn) {
				return nil, errUnassigned(desc.Name, "appended_at")
			}
			row, err := entry.With(data, decoder, len(own.Stream.Desc().Columns))
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}
		entry.id++
	}
	return rows, nil
}
