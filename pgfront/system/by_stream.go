package system

import (
	"context"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// streamTable is a system relation about streams, whose first column is the stream's name. Its rows need requests to
// other nodes, so a query that names streams asks only about those.
type streamTable struct {
	session Session
	desc    *relation.Desc
	list    func(context.Context, listing) ([][]query.Value, error)
}

// listing says what a query wants to know of streams.
type listing struct {
	snapshot *state.Snapshot
	streams  []state.Desc
	names    []query.Value // the names that the query asks for; nil means all names
	columns  []bool        // as in relation.ScanSpec
}

// needs reports whether the query reads any column in the given range of indexes, so that other nodes must be asked.
func (l listing) needs(from, to int) bool {
	return l.columns == nil || slices.Contains(l.columns[from:to+1], true)
}

func (t *streamTable) Desc() *relation.Desc { return t.desc }

// HasIndex implements relation.Indexed.
func (t *streamTable) HasIndex(column int) bool { return column == 0 }

// byName marks a relation that has one row for each stream, so that a query can read a page of it.
func byName(desc *relation.Desc) *relation.Desc {
	marked := *desc
	marked.ByName = true
	return &marked
}

func (t *streamTable) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	if spec.Follow {
		return nil, pgerror.Unsupported("following %s.%s", t.desc.Schema, t.desc.Name)
	}
	catalog := t.session.ConfirmedCatalog
	if t.desc == replicasDesc {
		catalog = t.session.KnownCatalog
	}
	snapshot, err := catalog(ctx, namesIn(spec.Keys, ofStreams)...)
	if err != nil {
		return nil, err
	}
	l := listing{snapshot: snapshot, columns: spec.Columns}
	if len(spec.Keys) == 0 {
		page := &pagedRows{table: t, listing: l}
		return page, page.list(ctx, spec.FirstName, spec.Limit)
	}
	l.names = append([]query.Value{}, spec.Keys[0].Values...)
	l.streams = visible(t.session, streamsNamed(snapshot, l.names))
	if t.desc.ByName {
		slices.SortFunc(l.streams, func(a, b state.Desc) int { return strings.Compare(a.Name, b.Name) })
	}
	rows, err := t.list(ctx, l)
	return relation.RowsOf(rows...), err
}

const ofStreams, ofConsumers = false, true

// namesIn returns the names that a query asks for in the first column of a relation; nil if it asks for all.
func namesIn(keys []relation.IndexKey, consumers bool) (names []state.Ref) {
	for _, key := range keys {
		if key.Column != 0 {
			continue
		}
		for _, name := range key.Values {
			names = append(names, state.Ref{Name: name.Str(), Consumer: consumers})
		}
	}
	return names
}

// pagedRows first lists only as many streams as the query is expected to read. It lists the rest if the query reads
// further.
type pagedRows struct {
	relation.Rows
	table   *streamTable
	listing listing
	rest    string // the name of the first stream that is not listed yet; "" if there is none
	err     error
}

// list lists the streams, up to the given limit. A limit of 0 means all streams.
func (p *pagedRows) list(ctx context.Context, first string, limit int64) error {
	l := p.listing
	p.rest = ""
	for d := range l.snapshot.StreamsFrom(first) {
		if !p.table.session.Sees(&d) {
			continue
		}
		if limit > 0 && int64(len(l.streams)) == limit {
			p.rest = d.Name
			break
		}
		l.streams = append(l.streams, d)
	}
	rows, err := p.table.list(ctx, l)
	p.Rows = relation.RowsOf(rows...)
	return err
}

func (p *pagedRows) Next(ctx context.Context) bool {
	for p.err == nil {
		if p.Rows.Next(ctx) {
			return true
		}
		if p.rest == "" {
			break
		}
		p.err = p.list(ctx, p.rest, 0)
	}
	return false
}

func (p *pagedRows) Err() error { return p.err }

func streamsNamed(snapshot *state.Snapshot, names []query.Value) []state.Desc {
	var list []state.Desc
	found := map[string]bool{}
	for _, name := range names {
		if desc, ok := snapshot.Stream(name.Str()); ok && !found[desc.Name] {
			found[desc.Name] = true
			list = append(list, desc)
		}
	}
	return list
}

// visible filters a list, in place, to the streams that the session may see.
func visible(s Session, list []state.Desc) []state.Desc {
	return slices.DeleteFunc(list, func(d state.Desc) bool { return !s.Sees(&d) })
}
