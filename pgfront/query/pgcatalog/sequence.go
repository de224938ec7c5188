package pgcatalog

import (
	"strings"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// Clients that do not know RETURNING ask for the number of the row that they have inserted with lastval(), or with
// currval() of a sequence. So the numbers of a stream's entries count as a sequence, orders_entry_id_seq, by which
// currval() can be asked. It is in no catalog: a number is only drawn by an append.
//
// The sequence of a table with a counter is that counter instead. Its name follows those of the table and the column.

const sequenceSuffix = "_seq"

// SequenceColumn returns the index of the column that the sequence of a stream numbers.
func SequenceColumn(d *relation.Desc) int {
	if d.Counter != nil {
		return d.Counter.Column
	}
	return d.EntryID
}

// SequenceName names the sequence of a column.
func SequenceName(stream, column string) string { return indexName(stream, column, sequenceSuffix) }

// SequenceOf describes the sequence of a stream; nil if the relation is none.
func SequenceOf(d *relation.Desc) *relation.Desc {
	if d.EntryID < 0 {
		return nil
	}
	return &relation.Desc{Schema: d.Schema, Name: SequenceName(d.Name, d.Columns[SequenceColumn(d)].Name),
		OID: d.OID | sequenceBit, Kind: relation.KindSequence, EntryID: -1, AppendedAt: -1}
}

// sequenceByName finds a sequence, nil if there is none.
func (cat Catalog) sequenceByName(schema, name string) *relation.Desc {
	both, ok := strings.CutSuffix(name, sequenceSuffix)
	if !ok {
		return nil
	}
	for i, c := range both {
		if c != '_' {
			continue
		}
		if rel := cat.tableOrView(schema, both[:i]); rel != nil {
			if s := SequenceOf(rel.Desc()); s != nil && s.Name == name {
				return s
			}
		}
	}
	for _, d := range cat.relations() { // the stream's name may be longer
		if s := SequenceOf(d); s != nil && s.Name == name && (schema == s.Schema || schema == "" && cat.Visible(s)) {
			return s
		}
	}
	return nil
}
