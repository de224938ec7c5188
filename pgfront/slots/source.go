package slots

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// source reads the entries after a cursor. It is a logical.Source.
type source struct {
	*cursor
	scan    engine.Scanner
	page    []replication.Entry
	end     replication.EntryID // the last entry of the last group in s.page
	checked *state.Snapshot     // the latest catalog in which the stream passed cursor.check
	schema  *state.Schema       // the schema from which s.table was made
	table   *logical.Table
}

// read opens a source that ends with the given entry. If that entry is 0, the source follows the stream.
func (c *cursor) read(ctx context.Context, last replication.EntryID) (*source, error) {
	scan, err := c.manager.Cluster.Engine.Read(ctx, engine.ReadRequest{
		Stream: c.stream.ID, Config: c.stream.Config, From: c.after + 1, To: last, Follow: true,
		Memory: c.manager.Session.Lender(),
	})
	if err != nil {
		return nil, c.streamError(err)
	}
	return &source{cursor: c, scan: scan}, nil
}

// Next implements logical.Source.
func (s *source) Next(ctx context.Context) (logical.Page, error) {
	clear(s.page)
	if err := s.manager.Session.Reserve(ctx, 0); err != nil {
		return logical.Page{}, err
	}
	if !s.scan.Next(ctx) {
		return logical.Page{}, s.streamError(s.scan.Err())
	}
	s.page = append(append(s.page[:0], *s.scan.Entry()), s.scan.Ahead()...)
	largest, all := 0, 0
	for i := range s.page {
		largest = max(largest, len(s.page[i].Data))
		all += len(s.page[i].Data)
	}
	s.manager.Session.CountRead(all)
	if err := s.manager.Session.Reserve(ctx, largest); err != nil {
		return logical.Page{}, err
	}
	err := s.adopt(s.manager.Cluster.Catalog.Snapshot())
	// This node may receive an entry before it hears of the preceding ALTER. Refresh the catalog then, or the
	// subscriber would never get the new column's value.
	if err == nil && slices.ContainsFunc(s.page, s.hasLaterColumns) {
		var now *state.Snapshot
		if now, _, err = s.manager.fresh(ctx); err == nil {
			err = s.adopt(now)
		}
	}
	if last := &s.page[len(s.page)-1]; last.GroupEnd {
		s.end = last.ID
	} else if err == nil && s.end < last.ID {
		s.end, err = s.lastOfGroup(ctx, last.ID)
	}
	return logical.Page{Table: s.table, Entries: s.page, GroupEnd: s.end}, err
}

func (s *source) hasLaterColumns(e replication.Entry) bool {
	return rowcodec.Exceeds(s.schema, e.Data)
}

// adopt checks the stream against a catalog, and takes the stream's columns from that catalog.
func (s *source) adopt(now *state.Snapshot) error {
	if now == s.checked {
		return nil
	}
	d, err := s.check(now)
	if err != nil {
		return err
	}
	s.checked = now
	if s.table == nil || !d.Schema.Equal(s.schema) {
		s.schema, s.table = d.Schema, newTable(d, s.manager.Session.OID(d.ID))
	}
	return nil
}

func newTable(d state.Desc, oid datum.OID) *logical.Table {
	t := &logical.Table{OID: oid, Name: d.Name, Key: []int{0}}
	rel := rowrule.Describe(d.Name, oid, d.Schema)
	if rel.IsTable() {
		t.Key = nil
		for _, position := range d.Schema.PrimaryColumns() {
			t.Key = append(t.Key, d.Schema.Visible(position-1)-d.Schema.Version)
		}
	}
	for _, c := range rel.Columns[rel.Hidden:] {
		t.Columns = append(t.Columns, logical.Column{Name: c.Name, Type: c.Type, Typmod: c.Typmod()})
	}
	decoder, row := rowcodec.NewDecoder(d.Schema, nil), make([]datum.Value, len(rel.Columns))
	t.Row = func(e *replication.Entry) ([]datum.Value, error) {
		row[0], row[1], row[2] = datum.Int(int64(e.ID)), datum.Int(int64(e.Term)), datum.Micros(logical.CommitTime(e))
		if err := decoder.Decode(e.Data, row[3:]); err != nil {
			return nil, &engine.Error{Op: "read", Stream: d.ID, Name: d.Name, Kind: engine.KindCorrupt, Entry: e.ID, Err: err}
		}
		return row[rel.Hidden:], nil
	}
	return t
}
