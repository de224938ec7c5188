package pgfront

import (
	"context"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowcodec"
)

// readingBuffer implements reading.Buffer.
type readingBuffer struct{ *session }

func (s readingBuffer) Appends() reading.Appends {
	switch g := &s.tx.group; {
	case s.out.reply.isRewriting():
		return reading.Appends{Stream: s.out.reply.results.list[0].plan.desc.ID, Sent: true}
	case g.empty():
		return reading.Appends{}
	case g.shared != nil:
		return reading.Appends{Stream: g.desc().ID, Rows: len(g.payloads)}
	default:
		return reading.Appends{Stream: g.desc().ID, Rows: len(g.payloads), First: g.first}
	}
}

// Decide waits for the session's earlier appends, so that the rows of its transaction follow the committed ones
// without a hole.
func (s readingBuffer) Decide(ctx context.Context, stream *reading.Stream) error {
	g := &s.tx.group
	switch {
	case g.empty() || g.desc().ID != stream.Planned().ID:
		return nil
	case g.shared == nil:
		return s.waits.decided(ctx, g.claim)
	}
	return s.pending(stream, len(g.payloads)).decide(ctx)
}

func (s readingBuffer) Rows(ctx context.Context, own reading.OwnRows, spec relation.ScanSpec) ([][]query.Value, error) {
	g, appends := &s.tx.group, s.Appends().To(own.Stream.Planned().ID)
	if appends.Sent {
		all := s.out.reply.results
		return numberedRows(own.Stream, spec, all.payloads[:min(own.Count, len(all.payloads))], all.firstEntry(), all.outcome.Versions)
	}
	n := min(own.Count, appends.Rows)
	if n == 0 {
		return nil, nil
	}
	if g.shared != nil {
		return s.pending(own.Stream, n).decoded(ctx, spec, own.Commit)
	}
	s.out.reply.fixTerm() // the term in these rows cannot be revised together with that in RETURNING
	return numberedRows(own.Stream, spec, g.payloads[:n], g.told(), nil)
}

// numberedRows returns the rows in a scan's range, of a group that begins with entry. versions is sequencer.Result's.
func numberedRows(r *reading.Stream, spec relation.ScanSpec, payloads [][]byte, entry entryRow, versions []int64) (rows [][]query.Value, _ error) {
	schema := r.Planned().Schema
	decoder := rowcodec.NewDecoder(schema, nil)
	for i, data := range payloads {
		if versions != nil && versions[i] == 0 { // the row was skipped
			continue
		}
		if id := int64(entry.id); id >= spec.Entries.From && id <= spec.Entries.To {
			row, err := entry.with(data, decoder, len(r.Desc().Columns))
			if err != nil {
				return nil, err
			}
			if column, ok := schema.VersionIndex(); ok && versions != nil {
				row[reading.DataColumn+column] = number(versions[i])
			}
			rows = append(rows, row)
		}
		entry.id++
	}
	return rows, nil
}
