package admin

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// redefineColumns carries out an ALTER STREAM that drops or alters columns, and may add some too.
func redefineColumns(ctx context.Context, s Session, name string, actions []sql.ColumnAction) error {
	var e columnsEdit
	begun := beginTightening(ctx, s, name, actions)
	changed, err := s.Cluster().Catalog.Statements.RedefineColumns(ctx, name, s.MustOwn, func(schema *state.Schema) error {
		e = columnsEdit{session: s, stream: name, tightening: begun}
		return e.applyAll(ctx, schema, actions)
	})
	if err := warnUnheard(s, explainColumns(name, err)); err != nil {
		return err
	}
	e.report()
	return e.tightening.finish(ctx, s, changed)
}

// columnsEdit applies the actions of one statement to a copy of a stream's columns.
type columnsEdit struct {
	session Session
	stream  string
	schema  *state.Schema

	skipped     []string // the columns of ADD IF NOT EXISTS that exist
	unvalidated []string // the checks that the statement wants the existing rows to satisfy
	droppedKeys []state.FurtherKey
	tightening  tightening

	notices []*pgerror.Error // for the client, once the change is made
}

const hintOtherColumn = "Add another column, and drop this one."

// applyAll changes schema. For a strict session, it refuses to drop a key for good.
func (e *columnsEdit) applyAll(ctx context.Context, schema *state.Schema, actions []sql.ColumnAction) error {
	actions = slices.Clone(actions)
	slices.SortStableFunc(actions, func(a, b sql.ColumnAction) int { return a.Pass() - b.Pass() })
	s := e.session
	e.schema = schema
	for _, a := range actions {
		if err := e.apply(ctx, a); err != nil {
			return err
		}
	}
	if err := rowcodec.Check(schema); err != nil {
		return err
	}
	if err := rowrule.Verify(s.Planner(), e.stream, schema); err != nil {
		return err
	}
	if lost := e.errKeyLost(); lost != nil && s.Strict() {
		lost.Code = pgerror.Unverifiable
		return lost.WithHint("%s To drop it anyway, SET strict = off.", lost.Hint)
	}
	return nil
}

// report sends the notices and the warnings, once the change is made.
func (e *columnsEdit) report() {
	for _, notice := range e.notices {
		e.session.Notice("NOTICE", notice)
	}
	if lost := e.errKeyLost(); lost != nil {
		e.session.Notice("WARNING", lost)
	}
}

func (e *columnsEdit) apply(ctx context.Context, a sql.ColumnAction) error {
	i := e.schema.Index(a.Name)
	switch {
	case a.Verb == sql.AddColumn:
		return e.add(ctx, a.ColumnDef)
	case (a.Verb == sql.AddCheck || a.Verb == sql.AddKey) && slices.Contains(e.skipped, a.Name):
		return nil
	case a.Verb == sql.AddKey:
		return e.addKey(a)
	case a.Verb == sql.AddCheck:
		return e.addCheck(a.Check)
	case a.Verb == sql.DropCheck, a.Verb == sql.ValidateCheck:
		return e.changeCheck(a)
	case e.schema.IsSystem(a.Name) && a.Verb == sql.DropColumn:
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot drop system column \"%s\"", a.Name)
	case e.schema.IsSystem(a.Name):
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot alter system column \"%s\"", a.Name)
	case i < 0 && a.IfExists:
		e.notices = append(e.notices, pgerror.Newf(pgerrcode.SuccessfulCompletion,
			"column \"%s\" of relation \"%s\" does not exist, skipping", a.Name, e.stream))
		return nil
	case i < 0:
		return pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", a.Name, e.stream)
	}
	if counter, ok := e.schema.CounterIndex(); ok && i == counter && (a.Verb == sql.SetDefault || a.Verb == sql.DropDefault || a.Verb == sql.DropNotNull) {
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "column \"%s\" of table \"%s\" keeps its counter", a.Name, e.stream).
			WithHint("An INSERT can give its own value, and setval() moves the counter.")
	}
	switch a.Verb {
	case sql.DropColumn:
		return e.drop(i)
	case sql.SetNotNull, sql.DropNotNull:
		return e.setNotNull(i, a.Verb == sql.SetNotNull)
	case sql.SetType:
		return e.setType(ctx, &e.schema.Columns[i], a)
	}
	return e.setDefault(ctx, i, a)
}

func (e *columnsEdit) add(ctx context.Context, def sql.ColumnDef) error {
	if def.IfNotExists && e.schema.Index(def.Name) >= 0 {
		e.notices = append(e.notices, noticeColumnExists(e.stream, def.Name))
		e.skipped = append(e.skipped, def.Name)
		return nil
	}
	added, err := readAddedColumns(ctx, e.session, []sql.ColumnDef{def}, &e.tightening)
	if err != nil {
		return err
	}
	added[0].Tag = state.TagOf(added[0])
	if added[0].BecameNotNull() {
		e.tightening.notNull = append(e.tightening.notNull, len(e.schema.Columns))
	}
	e.schema.Columns = append(e.schema.Columns, added[0])
	if hasZonedDefault(e.session, added[0], def) { // its first definition serves only the existing rows
		return e.setDefault(ctx, len(e.schema.Columns)-1, sql.ColumnAction{ColumnDef: def})
	}
	return e.checkDefaults()
}

func (e *columnsEdit) drop(i int) error {
	c := &e.schema.Columns[i]
	if i+1 == e.schema.Key {
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot drop column \"%s\", the key of stream \"%s\"", c.Name, e.stream).
			WithDetail("The index, versions and consumers of a stream depend on its key.").
			WithHint("Create another stream, and fill it with INSERT … SELECT.")
	}
	if err := e.mustBeInNoKey(i); err != nil {
		return err
	}
	c.Drop()
	for n, check := range e.schema.Checks { // as in PostgreSQL, they go with the column
		e.schema.Checks[n].Dropped = check.Dropped || !check.Fits(e.schema)
	}
	e.notices = append(e.notices, pgerror.Newf(pgerrcode.SuccessfulCompletion,
		"column \"%s\" of stream \"%s\" is hidden, not erased", c.Name, e.stream).
		WithDetail("Its values stay in the existing entries until they are trimmed, and in backups. walle.backup() still returns them."))
	return nil
}

func (e *columnsEdit) setNotNull(i int, notNull bool) error {
	c := &e.schema.Columns[i]
	switch {
	case notNull && !c.NotNull:
		refusal := pgerror.Unsupported("SET NOT NULL").
			WithDetail("Entries of the stream may have a null in column \"%s\".", c.Name).
			WithHint(hintOtherColumn+" Or use ADD CHECK (%s IS NOT NULL).", quote.Name(c.Name))
		if err := e.tightening.allow(refusal); err != nil {
			return err
		}
		e.tightening.notNull = append(e.tightening.notNull, i)
	case !notNull && i+1 == e.schema.Key:
		return pgerror.Newf(pgerrcode.InvalidTableDefinition, "column \"%s\" is the key of stream \"%s\"", c.Name, e.stream).
			WithDetail("Every entry needs a key.")
	case !notNull && slices.Contains(e.schema.PrimaryColumns(), i+1):
		return pgerror.Newf(pgerrcode.InvalidTableDefinition, "column \"%s\" is in a primary key", c.Name)
	}
	d := c.Current()
	d.NotNull = notNull
	c.Redefine(d)
	return nil
}

func (e *columnsEdit) setDefault(ctx context.Context, i int, a sql.ColumnAction) error {
	c := &e.schema.Columns[i]
	next := *c
	next.Default, next.DefaultText = nil, ""
	if a.Default != nil {
		if err := readDefault(ctx, e.session, &next, a.Default); err != nil {
			return err
		}
	}
	c.Redefine(next.Current())
	return e.checkDefaults()
}

// checkDefaults ends a statement with many large defaults before it has evaluated them all.
func (e *columnsEdit) checkDefaults() error {
	if e.schema.DefaultsSize() > state.DefaultsMax {
		return errDefaultsTooLarge()
	}
	return nil
}

func (e *columnsEdit) setType(ctx context.Context, c *state.Column, a sql.ColumnAction) error {
	read, err := readColumns(ctx, e.session, []sql.ColumnDef{a.ColumnDef})
	if err != nil {
		return err
	}
	to, typmod := datum.OID(read[0].Type), read[0].Typmod
	if a.Using != nil {
		cast, castTypmod, err := e.session.Planner().Type(a.Using)
		if err != nil {
			return err
		}
		if cast != to || castTypmod >= 0 && castTypmod != typmod {
			return pgerror.Unsupported("USING with a cast to another type").WithHint("Leave out USING.")
		}
	}
	if !rowcodec.Widens(c, to, typmod) {
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot change the type of column \"%s\" from %s to %s",
			c.Name, datum.FormatType(datum.OID(c.Type), c.Typmod), datum.FormatType(to, typmod)).
			WithDetail("Entries are never rewritten. A type can only become a larger integer, a longer varchar or text, " +
				"or a numeric(p, s) or time with more digits.").WithHint(hintOtherColumn)
	}
	return rowcodec.Widen(c, to, typmod)
}
