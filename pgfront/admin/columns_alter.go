package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// redefineColumns carries out an ALTER STREAM that changes columns or constraints. Its first attempt finds out whether
// rows have to be tested, which takes too long for a change of the catalog. If the schema changes meanwhile, they are
// tested again.
func redefineColumns(ctx context.Context, s Session, name string, actions []sql.ColumnAction) error {
	var tested *validation
	for {
		untested, err := attemptRedefinition(ctx, s, name, actions, tested)
		if tested != nil {
			tested.close()
		}
		if untested == nil {
			return err
		}
		tested = untested
		if err := tested.begin(ctx); err != nil {
			tested.close()
			return err
		}
	}
}

var errUntested = errors.New("the rows have not been tested")

// attemptRedefinition either carries out the statement, or returns a validation that has to begin first. v may be nil.
func attemptRedefinition(ctx context.Context, s Session, name string, actions []sql.ColumnAction, v *validation) (untested *validation, err error) {
	var e columnsEdit
	var found state.Desc
	guard := func(d state.Desc) error {
		found = d
		return s.MustOwn(d)
	}
	committing := ctx
	if v != nil { // after a cancel, nothing would take the rules back
		var cancel context.CancelFunc
		committing, cancel = s.Uninterrupted(ctx)
		defer cancel()
	}
	changed, err := s.Statements().RedefineColumns(committing, name, guard, func(schema *state.Schema) error {
		e = columnsEdit{session: s, stream: name, canValidate: true}
		if err := e.applyAll(ctx, schema, actions); err != nil || e.wanted.isEmpty() {
			return err
		}
		if v == nil || !v.isFor(found) {
			return cmp.Or(schema.Check(), errUntested)
		}
		if s.Draft() != nil { // its commit validates the rules: see unvalidated
			v.wanted.markValid(schema)
			return nil
		}
		v.prepare(schema)
		return context.Cause(ctx)
	})
	if errors.Is(err, errUntested) {
		return newValidation(s, found, e.schema, e.wanted), nil
	}
	if err := judgeUnheard(explainColumns(name, err)); err != nil {
		return nil, err
	}
	e.report()
	if e.wanted.isEmpty() || s.Draft() != nil {
		return nil, nil
	}
	return nil, v.finish(ctx, changed)
}

// columnsEdit applies the actions of one statement to a copy of a stream's columns.
type columnsEdit struct {
	session     Session
	stream      string
	schema      *state.Schema
	canValidate bool // the statement goes on to validate the wanted rules

	skipped     []string // the columns of ADD IF NOT EXISTS that exist
	wanted      rules    // that the existing rows have to satisfy
	droppedKeys []state.FurtherKey
	lostKeys    []state.FurtherKey // the valid ones of those, unless the action says CASCADE

	notices []*pgerror.Error // for the client, once the change is made
}

const hintOtherColumn = "Add another column, and drop this one."

// applyAll changes schema.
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
	return e.checkLostKeys(ctx)
}

// report sends the notices, once the change is made.
func (e *columnsEdit) report() {
	for _, notice := range e.notices {
		e.session.Notice("NOTICE", notice)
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
	case sql.SetNotNull:
		return e.setNotNull(i)
	case sql.DropNotNull:
		return e.dropNotNull(i)
	case sql.SetType:
		return e.setType(ctx, &e.schema.Columns[i], a)
	}
	return e.setDefault(ctx, i, a)
}

func (e *columnsEdit) add(ctx context.Context, def sql.ColumnDef) error {
	if i := e.schema.Index(def.Name); def.IfNotExists && i >= 0 {
		e.notices = append(e.notices, noticeColumnExists(e.stream, def.Name))
		e.skipped = append(e.skipped, def.Name)
		if e.canValidate && def.NotNull && e.schema.CheckIndex(notNullName(i)) >= 0 { // another statement has not finished
			return e.setNotNull(i)
		}
		return nil
	}
	isEmpty, err := e.isEmptyFor(ctx, def)
	if err != nil {
		return err
	}
	added, err := readAddedColumns(ctx, e.session, []sql.ColumnDef{def}, isEmpty)
	if err != nil {
		return err
	}
	needsTest := added[0].NotNull && added[0].Default == nil // rows may arrive during the statement
	added[0].NotNull = added[0].NotNull && !needsTest
	added[0].Tag = state.TagOf(added[0])
	e.schema.Columns = append(e.schema.Columns, added[0])
	if needsTest {
		if err := e.setNotNull(len(e.schema.Columns) - 1); err != nil {
			return err
		}
	}
	if hasZonedDefault(e.session, added[0], def) { // its first definition serves only the existing rows
		return e.setDefault(ctx, len(e.schema.Columns)-1, sql.ColumnAction{ColumnDef: def})
	}
	return e.checkDefaults()
}

// isEmptyFor reports whether a new column needs a table that has never had a row, and has one.
func (e *columnsEdit) isEmptyFor(ctx context.Context, def sql.ColumnDef) (bool, error) {
	if !e.canValidate || !e.schema.Table || !(sql.ColumnAction{Verb: sql.AddColumn, ColumnDef: def}).Tightens() {
		return false, nil
	}
	d, _ := e.session.Snapshot().Stream(e.stream)
	if state.IsProvisional(d.ID) {
		return true, nil
	}
	last, err := e.session.Cluster().Engine.ReadPoint(ctx, d.ID, d.Config)
	return last == 0, d.Ref().Named(err)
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
