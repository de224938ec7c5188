package admin

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// Comment runs COMMENT ON. Programs repeat their comments at each start. So a statement that changes nothing writes no
// catalog entry, and succeeds even in a region that is cut off: see restated.go.
func Comment(ctx context.Context, s Session, stmt *sql.Comment) error {
	name, err := s.StreamName(stmt, stmt.Relation)
	if err != nil {
		return err
	}
	if isCutOff(s) {
		if c, err := findComment(s, stmt, name); err == nil && c.present == stmt.Is {
			warnUnconfirmed(s)
			return nil
		}
	}
	if _, err := refresh(ctx, s); err != nil {
		return err
	}
	c, err := findComment(s, stmt, name)
	if err != nil || c.present == stmt.Is {
		return err
	}
	if err := s.Cluster().Catalog.Versions.RequiresLabels(ctx); err != nil {
		return err
	}
	if c.inSchema != nil {
		return relabel(ctx, s, c.stream, func(schema *state.Schema) error {
			field, err := c.inSchema(schema)
			if err == nil {
				*field = stmt.Is
			}
			return err
		})
	}
	if err := state.CheckComment(stmt.Is); err != nil { // the catalog checks this too, but its entry must stay small
		return engine.Named(err, c.stream.Name)
	}
	return s.Statements().ChangeIndexes(ctx, c.stream.Name, &state.IndexLabeled{ID: c.stream.ID, Name: name, Comment: &stmt.Is})
}

// commentPlace is where the comment of a statement is stored.
type commentPlace struct {
	stream  state.Desc
	present string
	// inSchema finds the comment in a schema of the stream. It is nil for an index of CREATE INDEX.
	inSchema func(*state.Schema) (*string, error)
}

// findComment looks up the statement's object in the session's catalog, and checks that the role owns the object.
func findComment(s Session, stmt *sql.Comment, name string) (commentPlace, error) {
	r := findVisibleRelation(s, name)
	c := commentPlace{stream: r.stream}
	if r.kind == noRelation {
		return c, errNoRelation(name)
	}
	if err := s.MustOwn(r.stream); err != nil {
		return c, err
	}
	switch key, isKey := r.furtherKey(); {
	case !stmt.Index && r.kind != streamRelation:
		return c, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not a table", name)
	case !stmt.Index && r.stream.Schema == nil:
		return c, pgerror.Unsupported("a comment on a stream without declared columns").
			WithHint("Declare a stream of bytes as CREATE STREAM name (data bytea NOT NULL).")
	case !stmt.Index:
		c.inSchema = func(schema *state.Schema) (*string, error) { return tableComment(name, schema, stmt.Column) }
	case r.kind == streamRelation, r.kind == sequenceRelation:
		return c, pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not an index", name)
	case r.kind == builtInIndex, isKey && key.Constraint != state.NotUnique:
		return c, pgerror.Unsupported("a comment on the index of a constraint").WithHint("Comment on the column or the table instead.")
	case isKey:
		c.inSchema = func(schema *state.Schema) (*string, error) {
			if k, ok := schema.KeyNamed(key.Name); ok {
				return &k.Comment, nil
			}
			return nil, errNoRelation(name)
		}
	default:
		c.present = r.stream.Indexes[slices.IndexFunc(r.stream.Indexes, func(x state.Index) bool { return x.Name == name })].Comment
		return c, nil
	}
	field, err := c.inSchema(r.stream.Schema)
	if err == nil {
		c.present = *field
	}
	return c, err
}

// tableComment returns a pointer to a column's comment, or to the table's if column is "".
func tableComment(table string, schema *state.Schema, column string) (*string, error) {
	switch i := schema.Index(column); {
	case column == "":
		return &schema.Comment, nil
	case schema.IsSystem(column):
		return nil, pgerror.Unsupported("a comment on system column \"%s\"", column).WithHint("Comment on the table instead.")
	case i < 0:
		return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", column, table)
	default:
		return &schema.Columns[i].Comment, nil
	}
}
