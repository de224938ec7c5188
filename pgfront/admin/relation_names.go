package admin

import (
	"context"
	"slices"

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

// findVisibleRelation is like findRelation, but finds nothing that the role may not see.
func findVisibleRelation(s Session, name string) namedRelation {
	if r := findRelation(s, name); r.kind != noRelation && s.Sees(&r.stream) {
		return r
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

// isImposed reports whether r has a name that its owner cannot change. That holds for every built-in index except a
// table's main key. Before Version14, it also holds for main keys and sequences, whose names follow that of their table.
//
// In PostgreSQL, such a relation would not exist, or would have another name. So it does not keep a new stream, main
// key or sequence from having the same name.
func (r namedRelation) isImposed(version state.ClusterVersion) bool {
	if r.kind == builtInIndex && (!r.stream.Schema.IsTable() || r.name != r.stream.Schema.OwnKeyName(r.stream.Name)) {
		return true
	}
	return version < state.Version14 && (r.kind == builtInIndex || r.kind == sequenceRelation)
}

// checkNewNames returns an error if a stream would get a name that is taken. For a new table, it also checks the names
// of the keys and the sequence in the schema. For a rename, schema is nil.
//
// If a stream with that name exists, there is no error: the caller reports that case, or skips it for IF NOT EXISTS.
func checkNewNames(ctx context.Context, s Session, stream string, schema *state.Schema) error {
	if findNameClash(s, stream, schema) == nil {
		return nil
	}
	if _, err := refresh(ctx, s); err != nil { // another node may just have freed the name
		return err
	}
	return findNameClash(s, stream, schema)
}

// findNameClash is checkNewNames for the catalog as the session knows it.
func findNameClash(s Session, stream string, schema *state.Schema) error {
	if _, exists := s.Snapshot().Stream(stream); exists {
		return nil
	}
	version := s.Snapshot().ClusterVersion()
	names := relationNames(stream, schema, version)
	for i, name := range names {
		_, isFurtherKey := schema.KeyNamed(name)
		switch r := findRelation(s, name); {
		case slices.Contains(names[:i], name):
			return errRelationExists(name).WithDetail("The statement uses that name twice.").
				WithHint("Give the table, its keys and its sequence different names.")
		case r.kind == noRelation:
		case isFurtherKey || !r.isImposed(version): // a further key follows the rule of CREATE INDEX
			return errRelationExists(name).WithDetail("Tables, streams, keys, indexes and sequences need different names.").
				WithHint("Choose another name, or first rename or drop the relation that has this one.")
		}
	}
	return nil
}

// relationNames lists the name of a stream, and for a table also the names of its keys and its sequence. Before
// Version14 it leaves out the sequence, which cannot avoid a name that is taken. The catalog still refuses two
// sequences with one name.
func relationNames(stream string, schema *state.Schema, version state.ClusterVersion) []string {
	names := []string{stream}
	if !schema.IsTable() {
		return names
	}
	if schema.IsUnique() {
		names = append(names, schema.OwnKeyName(stream))
	}
	for _, k := range schema.FurtherKeys() {
		names = append(names, k.Name)
	}
	if sequence := schema.SequenceName(stream); sequence != "" && version >= state.Version14 {
		names = append(names, sequence)
	}
	return names
}

// isTakenFor reports whether the key or the sequence of a table must avoid a name. That holds for the names of other
// tables' relations, and for the table's own name, which a default name can equal once it is cut to length.
func isTakenFor(s Session, table, name string) bool {
	r := findRelation(s, name)
	return name == table || (r.kind != noRelation && r.stream.Name != table)
}

// nameMainKey settles the name of a new table's main key. A name that the statement has stated is kept. The default name
// gets a number if it is taken, for example by the key of a renamed table.
func nameMainKey(s Session, req *state.CreateRequest) {
	schema := req.Schema
	if !schema.Table || !schema.IsUnique() {
		return
	}
	name := schema.KeyName
	if name == "" {
		name = freeName(s, req.Name, schema.OwnKeyName(req.Name))
	}
	schema.NameOwnKey(req.Name, name)
}

// AvoidCounterName renames the counter of a new or restored table if its name is taken. It uses the default name, and
// adds a number if that is taken too. Before Version14 it does nothing, because a counter cannot have a name of its
// own.
func AvoidCounterName(s Session, req *state.CreateRequest) {
	schema := req.Schema
	if s.Snapshot().ClusterVersion() < state.Version14 || !isTakenFor(s, req.Name, schema.SequenceName(req.Name)) {
		return
	}
	schema.NameCounter(req.Name, "")
	schema.NameCounter(req.Name, freeName(s, req.Name, schema.SequenceName(req.Name)))
}

func freeName(s Session, table, name string) string {
	return state.FreeName(name, func(name string) bool { return isTakenFor(s, table, name) })
}

func errRelationExists(name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.DuplicateTable, "relation \"%s\" already exists", name)
}

func errNoRelation(name string) error {
	return pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", name)
}
