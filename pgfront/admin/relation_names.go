package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/pgerror"
)

// Streams, indexes and sequences share one namespace, since tools expect one row of pg_class for a name.

type relationKind uint8

const (
	noRelation relationKind = iota
	streamRelation
	createdIndex // the index of a CREATE INDEX, or of a further key (a unique key other than the main one)
	builtInIndex // on entry_id or on the stream's key
	sequenceRelation
)

// namedRelation is what a name stands for.
type namedRelation struct {
	name   string
	kind   relationKind
	stream state.Desc // the stream to which the relation belongs
}

// findRelation looks a name up in the session's catalog. The role may have no right to see the result.
func findRelation(s Session, name string) namedRelation {
	now := s.Snapshot()
	if d, ok := now.Stream(name); ok {
		return namedRelation{name, streamRelation, d}
	}
	if d, ok := now.StreamOfIndex(name); ok {
		return namedRelation{name, createdIndex, d}
	}
	if d, ok := s.Cluster().Indexes.StreamOfBuiltIn(now, name); ok {
		return namedRelation{name, builtInIndex, d}
	}
	if tables := now.WithSequence(name); len(tables) > 0 {
		return namedRelation{name, sequenceRelation, tables[0]}
	}
	return namedRelation{}
}

// furtherKey returns the further key whose index is r. After a restore, a key and its index can have different names.
func (r namedRelation) furtherKey() (state.FurtherKey, bool) {
	listed, isKey := r.stream.ListedSchema().KeyNamed(r.name)
	if !isKey || r.kind != createdIndex {
		return state.FurtherKey{}, false
	}
	return r.stream.Schema.FurtherKey(listed.Number), true
}

// isRelation reports whether a stream, an index or a sequence has the given name.
func isRelation(s Session, name string) bool { return findRelation(s, name).kind != noRelation }

// checkNotIndexName refuses to give a stream the name of a createdIndex. It does not consider the names of built-in
// indexes and of sequences.
func checkNotIndexName(ctx context.Context, s Session, name string) error {
	isTaken := func(now *state.Snapshot) bool {
		_, isIndex := now.StreamOfIndex(name)
		// After a restore, a name may mean both a stream and an index, and IF NOT EXISTS must still pass.
		_, isStream := now.Stream(name)
		return isIndex && !isStream
	}
	if !isTaken(s.Snapshot()) {
		return nil
	}
	if now, err := refresh(ctx, s); err != nil || !isTaken(now) {
		return err
	}
	return errRelationExists(name).WithDetail("An index has that name.").WithHint("Choose another name, or drop the index.")
}

// belongsToOther reports whether the name is taken by a relation that does not belong to the given table.
func belongsToOther(s Session, table, name string) bool {
	r := findRelation(s, name)
	return r.kind != noRelation && r.stream.Name != table
}

// avoidKeyName gives the main key of a new table another name if its default name is taken, for example by the key of a
// renamed table.
func avoidKeyName(s Session, req *state.CreateRequest) {
	if schema := req.Schema; schema.Table && schema.IsUnique() && schema.KeyName == "" {
		schema.NameOwnKey(req.Name, freeName(s, req.Name, schema.OwnKeyName(req.Name)))
	}
}

// AvoidCounterName renames the counter of a new or restored table if its name is taken. It uses the default name, and
// adds a number if that is taken too. Before Version14 it does nothing, because a counter cannot have a name of its
// own.
func AvoidCounterName(s Session, req *state.CreateRequest) {
	schema := req.Schema
	if s.Snapshot().ClusterVersion() < state.Version14 || !belongsToOther(s, req.Name, schema.SequenceName(req.Name)) {
		return
	}
	schema.NameCounter(req.Name, "")
	schema.NameCounter(req.Name, freeName(s, req.Name, schema.SequenceName(req.Name)))
}

func freeName(s Session, table, name string) string {
	return state.FreeName(name, func(name string) bool { return belongsToOther(s, table, name) })
}

// checkSequenceName returns an error if the counter of a new table would have the name of another relation.
func checkSequenceName(s Session, req state.CreateRequest) error {
	name := req.Schema.SequenceName(req.Name)
	for _, d := range s.Snapshot().WithSequence(name) {
		if d.Name != req.Name {
			return errRelationExists(name).WithDetail("The counter of another table has that name.").
				WithHint("Choose another or a shorter name for the table, its column or its sequence.")
		}
	}
	if name != "" && req.Schema.Counter.Name != "" && belongsToOther(s, req.Name, name) {
		return errRelationExists(name)
	}
	return nil
}

func errRelationExists(name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.DuplicateTable, "relation \"%s\" already exists", name)
}

func errNoRelation(name string) error {
	return pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", name)
}
