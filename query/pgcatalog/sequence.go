package pgcatalog

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// Clients that do not use RETURNING ask for the id of an inserted row with lastval(), or with currval() of a sequence.
// So the entry ids of a stream count as a sequence, such as orders_entry_id_seq, that currval() accepts. This sequence
// appears in no catalog, since only an append can draw a number from it.
//
// For a table with a counter, the sequence is that counter instead, and can have any name.

// SequenceColumn returns the index of the column that the sequence of a stream numbers.
func SequenceColumn(d *relation.Desc) int {
	if d.Counter != nil {
		return d.Counter.Column
	}
	return d.EntryID
}

func sequenceName(d *relation.Desc) string {
	if d.Counter != nil && d.Counter.Name != "" {
		return d.Counter.Name
	}
	return pgname.Derive(d.Name, d.Columns[SequenceColumn(d)].Name, pgname.SequenceSuffix)
}

// SequenceOf describes the sequence of a stream; nil if the relation is not a stream.
func SequenceOf(d *relation.Desc) *relation.Desc {
	if d.EntryID < 0 {
		return nil
	}
	return &relation.Desc{Schema: d.Schema, Name: sequenceName(d),
		OID: d.OID | sequenceBit, Kind: relation.KindSequence, EntryID: -1, AppendedAt: -1}
}

// sequenceByName finds a sequence, nil if there is none. Renames can give the counters of two tables the same name.
func (cat Catalog) sequenceByName(schema, name string) (*relation.Desc, error) {
	var found *relation.Desc
	for _, d := range slices.Concat(cat.streamsOfSequence(schema, name), cat.tablesOfCounter(schema, name)) {
		switch s := SequenceOf(d); {
		case s == nil || s.Name != name || (schema != s.Schema && (schema != "" || !cat.Visible(s))):
		case found == nil, found.Counter == nil && d.Counter != nil:
			found = d
		case d.Counter != nil && d.OID != found.OID:
			return nil, pgerror.Newf(pgerrcode.AmbiguousAlias, "the counters of tables \"%s\" and \"%s\" are both called \"%s\"", found.Name, d.Name, name).
				WithHint("Rename one of the tables, or its column.")
		}
	}
	if found == nil {
		return nil, nil
	}
	return SequenceOf(found), nil
}

// tablesOfCounter lists the tables whose counter has the given name.
func (cat Catalog) tablesOfCounter(schema, name string) (tables []*relation.Desc) {
	if counters, ok := cat.Resolver.(relation.CounterResolver); ok {
		for _, table := range counters.TablesOfCounter(name) {
			if rel := cat.tableOrView(schema, table); rel != nil {
				tables = append(tables, rel.Desc())
			}
		}
	}
	return tables
}

// streamsOfSequence lists the streams from which the name of a sequence may have been derived.
func (cat Catalog) streamsOfSequence(schema, name string) (streams []*relation.Desc) {
	both, ok := strings.CutSuffix(name, pgname.SequenceSuffix)
	if !ok {
		return nil
	}
	if stream, ok := strings.CutSuffix(both, "_entry_id"); ok { // tried first, since each miss below asks the catalog
		if rel := cat.tableOrView(schema, stream); rel != nil && rel.Desc().EntryID >= 0 && !rel.Desc().IsListedAsTable() {
			return []*relation.Desc{rel.Desc()}
		}
	}
	for i, c := range both {
		if c != '_' {
			continue
		}
		if rel := cat.tableOrView(schema, both[:i]); rel != nil {
			streams = append(streams, rel.Desc())
		}
	}
	if len(name) > datum.NameLen-2*utf8.UTFMax { // the stream's name may have been cut
		return cat.relations()
	}
	return streams
}
