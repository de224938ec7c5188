package reading

import (
	"math"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// unread returns the range of entries after the current page. ok is false if they are not consecutive, or if they
// must be read one by one, as for a consumer.
func (r *streamRows) unread() (_ engine.Range, ok bool) {
	rest, ok := keys.RangeOf(r.scan)
	return rest, ok && !r.single
}

// Skip implements relation.Skipper. It does not skip in a stream with abandoned entries, whose ids have no rows.
func (r *streamRows) Skip(n int64) int64 {
	rest, ok := r.unread()
	if !ok || !r.begun {
		return 0
	}
	inPage := min(n, int64(len(r.ahead)-r.at))
	r.at += int(inPage)
	now, _ := r.stream.reader.Catalog.Snapshot().StreamByID(r.stream.desc.ID)
	if inPage == n || now.Lost().Count(1, math.MaxInt64) > 0 {
		return inPage
	}
	beyond := min(n-inPage, rest.Len())
	rest.Skip(beyond)
	return inPage + beyond
}

// Unread implements relation.Divisible.
func (r *streamRows) Unread() int64 {
	if rest, ok := r.unread(); ok {
		return rest.Len()
	}
	if !r.begun && !r.single {
		return int64(keys.LongestRun(r.scan))
	}
	return 0
}

// Division implements relation.Divisible. It is called before each part of a parallel scan, so it checks that the role
// may still read the stream, as nextPage does for each page.
func (r *streamRows) Division() (relation.Division, bool) {
	rest, ok := r.unread()
	if !ok || !r.begun || r.at < len(r.ahead) || r.permit.Check() != nil {
		return relation.Division{}, false
	}
	d := relation.Division{Next: int64(rest.Next()), Length: rest.PartLength()}
	return d, d.Length > 0
}

// NewPart implements relation.Divisible.
func (r *streamRows) NewPart() relation.Part {
	rest, _ := r.unread()
	return &streamPart{reader: rest.NewPart(), decoder: r.stream.newEntryDecoder(r.columns, slices.Concat(r.prefilters, r.tests))}
}

// Pass implements relation.Divisible.
func (r *streamRows) Pass(part relation.Part) {
	p := part.(*streamPart)
	rest, _ := r.unread()
	rest.Skip(p.count)
	r.stream.reader.Client.CountRead(p.bytes, true)
	r.stream.reader.entriesRead.Add(p.count)
}

// streamPart implements relation.Part.
type streamPart struct {
	reader  *engine.Part
	decoder entryDecoder
	count   int64 // how many entries were read last
	bytes   int   // the size of their data
}

func (p *streamPart) Read(span relation.Span, add func([][]query.Value) bool) bool {
	entries := p.reader.Read(replication.EntryID(span.From), replication.EntryID(span.To))
	p.count, p.bytes = int64(len(entries)), 0
	for batch := range slices.Chunk(entries, max(relation.BatchRows(p.decoder.width), 1)) {
		if rows, err := p.decoder.rowsOf(batch); err != nil || !add(rows) {
			return false
		}
		for i := range batch {
			p.bytes += len(batch[i].Data)
		}
	}
	return entries != nil
}
