package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// This file renames the parts of a table: its keys, checks and indexes, and the sequence of its counter.

// RenameRelation runs ALTER INDEX and ALTER SEQUENCE with RENAME TO.
func RenameRelation(ctx context.Context, s Session, stmt *sql.RenameRelation) error {
	name, err := s.StreamName(stmt, stmt.Relation)
	if err == nil {
		_, err = refresh(ctx, s)
	}
	if err != nil {
		return skipMissingRelation(s, stmt.IfExists, stmt.Relation.Name, err)
	}
	switch r := findVisibleRelation(s, name); {
	case r.kind == noRelation:
		return skipMissingRelation(s, stmt.IfExists, name, errNoRelation(name))
	case stmt.Sequence && r.kind != sequenceRelation:
		return pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a sequence", name)
	case r.kind == streamRelation:
		return pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not an index", name).WithHint("Use ALTER TABLE or ALTER STREAM.")
	default:
		return renamePart(ctx, s, r, stmt.To)
	}
}

// renameTable carries out ALTER TABLE … RENAME TO. As in PostgreSQL, the same statement can also rename an index or a
// sequence.
func renameTable(ctx context.Context, s Session, name string, action sql.RenameStream) error {
	if _, isKnown := s.Snapshot().Stream(name); !isKnown {
		if _, err := refresh(ctx, s); err != nil {
			return err
		}
		if r := findVisibleRelation(s, name); r.kind != noRelation && r.kind != streamRelation {
			return renamePart(ctx, s, r, action.To)
		}
	}
	return renameStream(ctx, s, name, action, true)
}

// renamePart renames an index or a sequence. The session's catalog must already be up to date.
func renamePart(ctx context.Context, s Session, r namedRelation, to string) error {
	d := r.stream
	if err := mayRename(s, d); err != nil {
		return err
	}
	if isRelation(s, to) {
		return errRelationExists(to)
	}
	if err := requireRenames(ctx, s); err != nil {
		return err
	}
	switch key, isKey := r.furtherKey(); {
	case isKey:
		return renameKey(ctx, s, d, key.Name, to)
	case r.kind == createdIndex:
		err := s.Statements().ChangeIndexes(ctx, d.Name, &state.IndexLabeled{ID: d.ID, Name: r.name, Rename: to})
		if engine.KindOf(err) == engine.KindExists {
			return errRelationExists(to)
		}
		return err
	case r.kind == builtInIndex:
		return renameKey(ctx, s, d, r.name, to)
	}
	return relabel(ctx, s, d, func(schema *state.Schema) error {
		if schema.SequenceName(d.Name) != r.name {
			return errNoRelation(r.name)
		}
		schema.NameCounter(d.Name, to)
		return nil
	})
}

// renameConstraint carries out RENAME CONSTRAINT.
func renameConstraint(ctx context.Context, s Session, stmt *sql.AlterStream, action sql.RenameConstraint) error {
	d, err := s.FindStream(ctx, stmt, stmt.Stream, 0)
	if err == nil {
		err = s.MustOwn(d)
	}
	if err == nil {
		err = requireRenames(ctx, s)
	}
	if err != nil {
		return err
	}
	key, isFurther := d.Schema.KeyNamed(action.From)
	if (isFurther && key.Constraint != state.NotUnique) || action.From == d.Schema.OwnKeyName(d.Name) {
		if isRelation(s, action.To) {
			return errRelationExists(action.To)
		}
		return renameKey(ctx, s, d, action.From, action.To)
	}
	return relabel(ctx, s, d, func(schema *state.Schema) error {
		i := schema.CheckIndex(action.From)
		switch {
		case i < 0:
			return errNoConstraint(d.Name, action.From)
		case hasConstraint(d.Name, schema, action.To):
			return errConstraintExists(d.Name, action.To)
		}
		schema.Checks[i].Name = action.To
		return nil
	})
}

// renameKey renames a key, and with it the key's index. The caller has checked that the new name is free.
func renameKey(ctx context.Context, s Session, d state.Desc, from, to string) error {
	if _, isFurther := d.Schema.KeyNamed(from); !isFurther && (!d.Schema.IsTable() || from != d.Schema.OwnKeyName(d.Name)) {
		return pgerror.Unsupported("renaming index \"%s\"", from).
			WithDetail("It is built in, and its name follows that of stream \"%s\".", d.Name).
			WithHint("Only the indexes of CREATE INDEX and the unique keys of a table can be renamed.")
	}
	return relabel(ctx, s, d, func(schema *state.Schema) error {
		switch key, isFurther := schema.KeyNamed(from); {
		case hasConstraint(d.Name, schema, to):
			return errConstraintExists(d.Name, to)
		case isFurther:
			key.Name = to
		case from == schema.OwnKeyName(d.Name):
			schema.NameOwnKey(d.Name, to)
		default:
			return errNoConstraint(d.Name, from)
		}
		return nil
	})
}

func requireRenames(ctx context.Context, s Session) error {
	return s.Cluster().Catalog.Versions.Requires(ctx, state.Version14, "Renaming a constraint, an index or a sequence")
}

// relabel changes the names or comments in the schema of a stream that the session owns.
func relabel(ctx context.Context, s Session, d state.Desc, edit func(*state.Schema) error) error {
	guard := func(now state.Desc) error {
		if now.ID != d.ID {
			return errChangedMeanwhile(d.Name)
		}
		return s.MustOwn(now)
	}
	_, err := s.Statements().RedefineColumns(ctx, d.Name, guard, edit)
	return judgeUnheard(explainColumns(d.Name, engine.Named(err, d.Name)))
}

func errNoConstraint(table, name string) error {
	return pgerror.Newf(pgerrcode.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist", name, table)
}
