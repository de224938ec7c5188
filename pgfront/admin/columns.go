package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// readColumns looks up the types of some columns, and evaluates their defaults.
func readColumns(ctx context.Context, s Session, defs []sql.ColumnDef) ([]state.Column, error) {
	planner, defaults := s.Planner(), 0
	columns := make([]state.Column, len(defs))
	for i, def := range defs {
		t, typmod, err := planner.Type(def.Type)
		if err == nil {
			err = pgerror.At(rowcodec.CheckType(def.Name, t), def.Type.GetLocation())
		}
		if err == nil && def.Collated && datum.TypeInfo(t).Collation == 0 {
			err = pgerror.Newf(pgerrcode.DatatypeMismatch, "collations are not supported by type %s", datum.TypeName(t))
		}
		columns[i] = state.Column{Name: def.Name, Type: uint32(t), Typmod: typmod, NotNull: def.NotNull}
		if err == nil && def.Default != nil {
			err = readDefault(ctx, s, &columns[i], def.Default)
		}
		defaults += len(columns[i].Default) + len(columns[i].DefaultText)
		if err == nil && defaults > state.DefaultsMax {
			err = errDefaultsTooLarge()
		}
		if err != nil {
			return nil, err
		}
	}
	return columns, nil
}

func readDefault(ctx context.Context, s Session, c *state.Column, node *pg_query.Node) error {
	err := checkStoredFunctions(ctx, s, node)
	if err != nil {
		return err
	}
	if sql.IsConstant(node) {
		err = readConstantDefault(ctx, s, c, node)
		if text, ok := maybeZonedDefault(s, *c, node); ok && err == nil {
			c.Default, c.DefaultText = nil, text
		}
	} else {
		c.DefaultText, err = rowrule.DefineDefault(s.Planner(), node, *c)
	}
	if told, ok := errors.AsType[*pgerror.Error](err); ok && told.Code == pgerrcode.DatatypeMismatch {
		told.Message = strings.Replace(told.Message, " but expression ", " but default expression ", 1)
	}
	return err
}

// maybeZonedDefault returns the text of a default that consists of literals but depends on the appending session's
// time zone, such as a date used for a timestamptz. A default that cannot be stored as text, such as 'today'::date,
// is treated as a constant instead.
func maybeZonedDefault(s Session, c state.Column, node *pg_query.Node) (text string, ok bool) {
	planned, err := s.Planner().Default(node, query.Target{Name: c.Name, Type: datum.OID(c.Type), Typmod: c.Typmod})
	if err != nil || !planned.UsesTimeZone() {
		return "", false
	}
	text, err = rowrule.DefineDefault(s.Planner(), node, c)
	return text, err == nil
}

// readConstantDefault evaluates a default. Its text keeps the digits that the column rounds away, for rowcodec.Widen.
func readConstantDefault(ctx context.Context, s Session, c *state.Column, node *pg_query.Node) error {
	t := datum.OID(c.Type)
	nodes, targets := []*pg_query.Node{node}, []query.Target{{Name: c.Name, Type: t, Typmod: c.Typmod}}
	if c.Typmod >= 0 && rowcodec.MayRound(t) {
		nodes, targets = append(nodes, node), append(targets, query.Target{Name: c.Name, Type: t, Typmod: -1})
	}
	exprs, err := s.Planner().Exprs(nodes, targets)
	if err != nil {
		return err
	}
	values, err := exprs.Eval(ctx, nil, nil)
	if err != nil || values[0].IsNull() {
		return err
	}
	if err := rowrule.CheckFinalOIDs(s.Snapshot(), t, values[0]); err != nil {
		return err
	}
	shown := values[0]
	if len(values) > 1 && datum.Compare(t, values[0], values[1]) != 0 {
		shown = values[1]
	}
	codec := datum.NewCodec(datum.DefaultStyle(), nil) // any session must be able to read the text
	if datum.IsReg(t) {
		codec = s.Codec()
	}
	c.DefaultText = defaultText(t, codec.Text(t, shown), node.GetAConst())
	c.Default, err = rowcodec.AppendValue([]byte{}, c, values[0])
	return err
}

// defaultText prints a default as pg_get_expr does. The parameter literal is nil if the default was not written as a
// literal.
func defaultText(t datum.OID, text string, literal *pg_query.A_Const) string {
	switch {
	case t == datum.BoolOID:
		return fmt.Sprint(text == "t")
	case literal.GetIval() != nil:
		t, text = datum.Int4OID, fmt.Sprint(literal.GetIval().GetIval())
	case literal.GetFval() != nil && datum.Category(t) == 'N' && strings.Contains(literal.GetFval().GetFval(), "."):
		t, text = datum.NumericOID, literal.GetFval().GetFval()
	}
	plain := t == datum.Int4OID || t == datum.NumericOID && strings.Contains(text, ".")
	if plain && text[0] != '-' {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'::" + datum.FormatType(t, -1)
}

// setKey reads the option key of CREATE STREAM.
func setKey(schema *state.Schema, opt sql.Option) error {
	i := schema.Index(opt.Value)
	if i >= 0 {
		schema.Key, schema.Columns[i].NotNull = i+1, true
		return nil
	}
	err := pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" named in key does not exist", opt.Value)
	return err.WithHint("The key is one of the declared columns: CREATE STREAM s (id text, …) WITH (key = 'id').").
		At(opt.Location)
}

// addVersion adds the column version to a shared stream with a key. It is placed first, right after the system
// columns.
func addVersion(schema *state.Schema) error {
	if schema.Index(schema.VersionName()) >= 0 {
		return pgerror.Newf(pgerrcode.DuplicateColumn, "column name \"%s\" conflicts with a system column name", schema.VersionName()).
			WithHint("A shared stream with a key has the column version, besides those that you declare.")
	}
	version := state.Column{Name: schema.VersionName(), Type: uint32(datum.Int8OID), Typmod: -1, NotNull: true}
	schema.Columns, schema.Version, schema.Key = slices.Insert(schema.Columns, 0, version), 1, schema.Key+1
	return nil
}

// readAddedColumns is readColumns for a stream that may already have entries. Each returned column's default is the
// value that those entries will show. So a default expression is evaluated now, unless it is volatile. isEmpty
// reports whether the stream has no entries.
func readAddedColumns(ctx context.Context, s Session, defs []sql.ColumnDef, isEmpty func() (bool, error)) ([]state.Column, error) {
	columns, err := readColumns(ctx, s, defs)
	for i := range columns {
		c, def := &columns[i], defs[i]
		if def.Counter != nil {
			return nil, pgerror.Unsupported("ADD COLUMN with a counter").WithDetail("The existing rows would have no numbers.").
				WithHint("Declare the column in CREATE TABLE, or use the column entry_id, which numbers all rows.")
		}
		if c.Current().IsComputed() && !isVolatileDefault(s, *c, def.Default) {
			c.DefaultText = ""
			if err := readConstantDefault(ctx, s, c, def.Default); err != nil {
				return nil, err
			}
		}
		if c.Current().IsComputed() || (c.NotNull && c.Default == nil) {
			if empty, err := isEmpty(); !empty || err != nil {
				return nil, cmp.Or(err, errNoValues(c))
			}
		}
	}
	return columns, err
}

// isVolatileDefault reports whether a default may have a different value for each row of a statement, as random() does.
func isVolatileDefault(s Session, c state.Column, node *pg_query.Node) bool {
	planned, err := s.Planner().Default(node, query.Target{Name: c.Name, Type: datum.OID(c.Type), Typmod: c.Typmod})
	return err != nil || planned.IsVolatile()
}

// errNoValues refuses a new column for which the existing entries would have no value.
func errNoValues(c *state.Column) error {
	if first := c.First(); first.IsComputed() {
		return pgerror.Unsupported("ADD COLUMN with a volatile DEFAULT").
			WithDetail("The existing rows would each need a value for column \"%s\", and rows never change.", c.Name).
			WithHint("Add the column with a constant default or none, and then use ALTER COLUMN %s SET DEFAULT %s.", quote.Name(c.Name), first.DefaultText)
	}
	return pgerror.Unsupported("ADD COLUMN … NOT NULL without a DEFAULT").
		WithDetail("The entries of the stream would have no value for column \"%s\".", c.Name).
		WithHint("Give it a constant DEFAULT. You can drop the default afterwards.")
}

// hasZonedDefault reports whether a column that readAddedColumns has returned has a default that depends on the
// appending session's time zone.
func hasZonedDefault(s Session, c state.Column, def sql.ColumnDef) bool {
	if c.Default == nil {
		return false
	}
	_, zoned := maybeZonedDefault(s, c, def.Default)
	return zoned
}

// addColumns carries out ALTER STREAM … ADD COLUMN.
func addColumns(ctx context.Context, s Session, name string, defs []sql.ColumnDef) error {
	req := catalog.ColumnsRequest{Name: name}
	var err error
	if req.Add, err = readAddedColumns(ctx, s, defs, func() (bool, error) { return false, nil }); err != nil {
		return err
	}
	if hasAllColumns(ctx, s, name, defs) {
		for _, def := range defs {
			s.Notice("NOTICE", noticeColumnExists(name, def.Name))
		}
		return nil
	}
	var actions []sql.ColumnAction
	zoned := false
	for i, def := range defs {
		actions = append(actions, sql.ColumnAction{Verb: sql.AddColumn, ColumnDef: def})
		zoned = zoned || hasZonedDefault(s, req.Add[i], def)
	}
	if zoned { // such a column needs one default for the existing rows and another for new rows: see columnsEdit.add
		return redefineColumns(ctx, s, name, actions)
	}
	for defs = slices.Clone(defs); len(defs) > 0; {
		err := alterColumns(ctx, s, req)
		i := skippedColumn(defs, err)
		if i < 0 {
			return judgeUnheard(explainColumns(name, err))
		}
		s.Notice("NOTICE", noticeColumnExists(name, defs[i].Name))
		defs, req.Add = slices.Delete(defs, i, i+1), slices.Delete(req.Add, i, i+1)
	}
	return nil
}

// alterColumns adds or renames columns, if the session owns the stream.
func alterColumns(ctx context.Context, s Session, req catalog.ColumnsRequest) error {
	req.Guard = s.MustOwn
	_, err := s.Statements().AlterColumns(ctx, req)
	return err
}

func noticeColumnExists(stream, column string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists, skipping", column, stream)
}

// skippedColumn returns the index of the column that err reports as already existing, if that column has IF NOT EXISTS.
// Otherwise it returns -1.
func skippedColumn(defs []sql.ColumnDef, err error) int {
	if refused, ok := errors.AsType[*state.ColumnError](err); ok && refused.Problem == state.ColumnExists {
		for i, def := range slices.Backward(defs) {
			if def.IfNotExists && def.Name == refused.Column {
				return i
			}
		}
	}
	return -1
}

// renameColumn carries out ALTER STREAM … RENAME COLUMN.
func renameColumn(ctx context.Context, s Session, name string, action sql.RenameColumn) error {
	req := catalog.ColumnsRequest{Name: name, Rename: state.ColumnRename(action)}
	err := alterColumns(ctx, s, req)
	if refused, ok := errors.AsType[*state.ColumnError](err); ok && refused.Problem == state.ColumnReserved &&
		refused.Column == action.From {
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot rename system column \"%s\"", action.From)
	}
	return judgeUnheard(explainColumns(name, err))
}

// explainReuse replaces the error for reusing a column's former name in a table, if the real cause is that the
// cluster's version is too old.
func explainReuse(ctx context.Context, s Session, table string, err error) error {
	if d, _ := s.Snapshot().Stream(table); pgerror.HasCode(err, pgerrcode.ReservedName) && d.Schema.ReusesNames() {
		return cmp.Or(s.Cluster().Catalog.Versions.Requires(ctx, state.Version14, "Using the former name of a column again"), err)
	}
	return err
}

// explainColumns turns a *state.ColumnError into PostgreSQL's error. stream is "" if it does not exist yet.
func explainColumns(stream string, err error) error {
	refused, ok := errors.AsType[*state.ColumnError](err)
	if !ok {
		return err
	}
	switch column := refused.Column; refused.Problem {
	case state.ColumnExists:
		if stream == "" {
			return pgerror.Newf(pgerrcode.DuplicateColumn, "column \"%s\" specified more than once", column)
		}
		return pgerror.Newf(pgerrcode.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists", column, stream)
	case state.ColumnMissing:
		return pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" does not exist", column)
	case state.ColumnReserved:
		return pgerror.Newf(pgerrcode.DuplicateColumn, "column name \"%s\" conflicts with a system column name", column).
			WithHint("Every stream has the columns entry_id, term and appended_at, besides those that you declare.")
	case state.ColumnFormer:
		return pgerror.Newf(pgerrcode.ReservedName,
			"column name \"%s\" is reserved: another column of shared stream \"%s\" has had it", column, stream).
			WithDetail("A client that repeats an INSERT would not recognize its own row.").
			WithHint("Choose another name.")
	case state.ColumnConsumed:
		return pgerror.Newf(pgerrcode.DependentObjectsStillExist,
			"cannot drop column \"%s\" of stream \"%s\" because a consumer depends on it", column, stream).
			WithHint("Drop that consumer first. The columns due and filter of walle.consumers tell which it is.")
	case state.ColumnsTooMany:
		return pgerror.Newf(pgerrcode.TooManyColumns, "tables can have at most %d columns", state.ColumnsMax)
	case state.ColumnsAllDropped:
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot drop the last column of stream \"%s\"", stream).
			WithHint("Add another column first.")
	case state.DefaultsTooLarge:
		return errDefaultsTooLarge()
	}
	return pgerror.Newf(pgerrcode.WrongObjectType, "stream \"%s\" was created without columns", stream).
		WithHint("Its entries stay plain bytes. Create another stream with a list of columns. " + hintCopyRows)
}

func errDefaultsTooLarge() error {
	return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "the defaults of a stream cannot have more than 1 MiB")
}
