package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// redefineColumns carries out an ALTER STREAM that changes columns or constraints.
func redefineColumns(ctx context.Context, s Session, name string, actions []sql.ColumnAction) error {
	a := columnActions{session: s, stream: name, actions: actions}
	if draft := s.Draft(); draft != nil {
		return a.addTo(ctx, draft, func(*rowTest) error { return nil }) // the transaction's commit tests the rows again
	}
	e, _, err := a.apply(ctx, s.Statements(), func(wanted commit.Rules) error {
		if !wanted.IsEmpty() {
			return errUnproven
		}
		return nil
	})
	if errors.Is(err, errUnproven) {
		return a.commitAlone(ctx)
	}
	if err == nil {
		e.report()
	}
	return err
}

var errUnproven = errors.New("the rows have not been tested")

// columnActions is what one statement does to the columns and constraints of a stream.
type columnActions struct {
	session Session
	stream  string
	actions []sql.ColumnAction
}

// apply applies the actions to the stream. It calls accept with the new constraints that the existing rows have not
// been checked against, and makes no change if accept fails.
func (a columnActions) apply(ctx context.Context, st *catalog.Statements, accept func(commit.Rules) error) (e *columnsEdit, changed state.Desc, err error) {
	var found state.Desc
	guard := func(d state.Desc) error {
		found = d
		return a.session.MustOwn(d)
	}
	changed, err = st.RedefineColumns(ctx, a.stream, guard, func(schema *state.Schema) error {
		e = &columnsEdit{session: a.session, stream: a.stream, canValidate: true}
		if err := e.applyAll(ctx, schema, a.actions); err != nil {
			return err
		}
		return cmp.Or(schema.Check(), accept(commit.Unproven(found.Schema, schema)))
	})
	return e, changed, judgeUnheard(explainColumns(a.stream, err))
}

// addTo applies the actions to a draft, which holds a transaction's uncommitted changes of the catalog. It also checks the
// existing rows against the new constraints. If the rows pass, addTo calls its last argument, which may continue the
// check with the rows that have arrived since.
func (a columnActions) addTo(ctx context.Context, draft *commit.Draft, then func(*rowTest) error) error {
	t := &rowTest{session: a.session}
	defer t.close()
	e, changed, err := a.apply(ctx, draft.Statements, func(wanted commit.Rules) error {
		t.wanted = wanted
		return nil
	})
	if err == nil && !t.wanted.IsEmpty() {
		err = t.run(ctx, changed)
	}
	if err == nil {
		err = then(t)
	}
	if err == nil {
		e.report()
	}
	return err
}

// overtakenMax limits how often a statement starts over because another one has changed its table first.
const overtakenMax = 100

// commitAlone runs a statement that adds constraints, in a transaction of its own.
func (a columnActions) commitAlone(ctx context.Context) error {
	s := a.session
	for range overtakenMax {
		draft := commit.NewDraft(s.Cluster().Catalog, s.SignedIn())
		draft.Role = s.Role()
		err := a.addTo(ctx, draft, func(t *rowTest) error {
			testLater := func(ctx context.Context, d state.Desc, _ commit.Rules) error { return t.run(ctx, d) }
			done, err := commitDraft(ctx, s, draft, commit.NoRows{}, testLater)
			return cmp.Or(err, done.Unconfirmed)
		})
		if !catalog.IsOvertaken(err) {
			return err
		}
	}
	return errChangedMeanwhile(a.stream)
}

func errChangedMeanwhile(stream string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "relation \"%s\" has changed during the statement", stream).WithHint("Run it again.")
}

// columnsEdit applies the actions of one statement to a copy of a stream's columns.
type columnsEdit struct {
	session     Session
	stream      string
	schema      *state.Schema
	canValidate bool // the statement checks the existing rows against the constraints that it validates

	skipped  []string           // the columns of ADD IF NOT EXISTS that exist
	lostKeys []state.FurtherKey // the valid keys that the statement drops without CASCADE

	notices []*pgerror.Error // for the client, once the change is made
}

// hintCopyRows follows the advice to create another table or stream. It recommends COPY, because INSERT … SELECT is
// limited to the size of one group.
const hintCopyRows = "Stop the writers of the old one. Then pipe COPY (SELECT … FROM old) TO STDOUT into COPY new FROM STDIN, " +
	"as with two calls of psql."

const hintOtherColumn = "Add another column, and drop this one."

// applyAll applies all actions to the schema.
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
		return e.addCheck(ctx, a.Check)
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
		if e.canValidate && def.NotNull && e.schema.CheckIndex(notNullName(i)) >= 0 { // see not_null.go
			return e.setNotNull(i)
		}
		return nil
	}
	added, err := readAddedColumns(ctx, e.session, []sql.ColumnDef{def}, func() (bool, error) { return e.isEmpty(ctx) })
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
	// readAddedColumns has replaced a default such as now() with the value that the existing rows show. New rows need
	// the expression itself.
	if def.Default != nil {
		return e.setDefault(ctx, len(e.schema.Columns)-1, sql.ColumnAction{ColumnDef: def})
	}
	return e.checkDefaults()
}

// isEmpty reports whether the table has never had a row. It is false for other streams, and if the statement cannot check
// rows. A row may still arrive before the commit, so commit.Unproven lists the new column among the rules to check.
func (e *columnsEdit) isEmpty(ctx context.Context) (bool, error) {
	if !e.canValidate || !e.schema.Table {
		return false, nil
	}
	d, _ := e.session.Snapshot().Stream(e.stream)
	if state.IsProvisional(d.ID) {
		return len(e.session.NewRows(d.ID)) == 0, nil
	}
	last, err := e.session.Cluster().Engine.ReadPoint(ctx, d.ID, d.Config)
	return last == 0, d.Ref().Named(err)
}

func (e *columnsEdit) drop(i int) error {
	c := &e.schema.Columns[i]
	if i+1 == e.schema.Key {
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot drop column \"%s\", the key of stream \"%s\"", c.Name, e.stream).
			WithDetail("The index, versions and consumers of a stream depend on its key.").
			WithHint("Create another stream. " + hintCopyRows)
	}
	e.dropKeysOn(i)
	c.Drop()
	for n, check := range e.schema.Checks { // as in PostgreSQL, the checks on a column are dropped with it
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

// checkDefaults fails as soon as the defaults are too large in total, so that a statement does not evaluate all of
// them first.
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
