package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// A new check counts as valid only once all rows are known to satisfy it, and appends go on meanwhile:
//
//  1. The rows so far are tested. If one fails, nothing has changed.
//  2. The check is added as NOT VALID. New statements apply it, and the appends under way get time to arrive.
//  3. The check is fenced, so the sequencer refuses rows that were made without it (S10). Those since step 1 are tested.
//  4. The check is marked as valid.
//
// A writer with a claim has no such fence, so its stream gets new checks only as NOT VALID.

// readChecks gives a new stream its checks.
func readChecks(s Session, req *state.CreateRequest, defs []sql.CheckDef) error {
	for _, def := range defs {
		check, err := defineCheck(s, def, req.Name, req.Schema)
		if err != nil {
			return err
		}
		req.Schema.Checks = append(req.Schema.Checks, check)
		if err := req.Schema.Check(); err != nil { // long before a statement with very many checks has planned them all
			return explainColumns("", engine.Named(err, req.Name))
		}
	}
	return nil
}

func defineCheck(s Session, def sql.CheckDef, stream string, schema *state.Schema) (state.Check, error) {
	if def.Name != "" && hasConstraint(stream, schema, def.Name) {
		return state.Check{}, errConstraintExists(stream, def.Name)
	}
	return rowrule.DefineCheck(s.Planner(), def, stream, schema)
}

// keyName returns the name of the constraint on a unique key, or "".
func keyName(stream string, schema *state.Schema) string {
	switch schema.Unique {
	case state.PrimaryKey:
		return cmp.Or(schema.KeyName, pgcatalog.PrimaryKeyName(stream))
	case state.Unique:
		return cmp.Or(schema.KeyName, pgcatalog.UniqueName(stream, schema.Columns[schema.Key-1].Name))
	}
	return ""
}

func (e *columnsEdit) addCheck(def sql.CheckDef) error {
	check, err := defineCheck(e.session, def, e.stream, e.schema)
	if err != nil {
		return err
	}
	check.NotValid = true
	e.schema.Checks = append(e.schema.Checks, check)
	if !def.NotValid {
		e.unvalidated = append(e.unvalidated, check.Name)
	}
	return engine.Named(e.schema.Check(), e.stream)
}

// changeCheck is DROP CONSTRAINT or VALIDATE CONSTRAINT.
func (e *columnsEdit) changeCheck(a sql.ColumnAction) error {
	const missing = "constraint \"%s\" of relation \"%s\" does not exist"
	key, isKey := e.schema.KeyNamed(a.Name)
	switch i := e.schema.CheckIndex(a.Name); {
	case isKey && (key.Constraint == state.NotUnique) == a.Key.Index:
		e.changeKey(key, a.Verb)
	case i < 0 && a.Name == keyName(e.stream, e.schema):
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot change \"%s\", the key of relation \"%s\"", a.Name, e.stream).
			WithHint("Create another table, and fill it with INSERT … SELECT.")
	case i < 0 && a.IfExists:
		e.notices = append(e.notices, pgerror.Newf(pgerrcode.SuccessfulCompletion, missing+", skipping", a.Name, e.stream))
	case i < 0:
		return pgerror.Newf(pgerrcode.UndefinedObject, missing, a.Name, e.stream)
	case a.Verb == sql.DropCheck:
		e.schema.Checks[i].Dropped = true
	case e.schema.Checks[i].NotValid:
		e.unvalidated = append(e.unvalidated, a.Name)
	}
	return nil
}

// alterColumnsAndChecks is redefineColumns with the steps above.
func alterColumnsAndChecks(ctx context.Context, s Session, stmt *sql.AlterStream, actions []sql.ColumnAction) error {
	validates := func(a sql.ColumnAction) bool {
		return a.Verb == sql.ValidateCheck || (a.Verb == sql.AddCheck && !a.Check.NotValid)
	}
	v := validation{session: s}
	if slices.ContainsFunc(actions, validates) {
		if err := v.begin(ctx, stmt, actions); err != nil {
			return err
		}
	}
	if err := redefineColumns(ctx, s, stmt.Stream.Name, actions); err != nil || v.checks == nil {
		return err
	}
	err := v.finish(ctx)
	if err != nil {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "relation \"%s\" was altered, but its new checks are NOT VALID", v.desc.Name).
			WithDetail("They apply to new rows.").WithHint("Use VALIDATE CONSTRAINT or DROP CONSTRAINT."))
	}
	return err
}

// validation tests the rows of a shared stream against some of its checks.
type validation struct {
	session Session
	desc    state.Desc // with the schema that the statement makes
	checks  []state.Check
	tested  replication.EntryID // the last entry so far
}

// begin is step 1.
func (v *validation) begin(ctx context.Context, stmt *sql.AlterStream, actions []sql.ColumnAction) (err error) {
	s := v.session
	if v.desc, err = s.FindStream(ctx, stmt, stmt.Stream, 0); err != nil {
		return err
	}
	if err := s.MustOwn(v.desc); err != nil {
		return err
	}
	e := columnsEdit{session: s, stream: v.desc.Name, tightening: beginTightening(ctx, s, v.desc.Name, actions)}
	_, err = state.Redefined(v.desc, func(schema *state.Schema) error { return e.applyAll(ctx, schema, actions) })
	if err != nil || e.unvalidated == nil {
		return explainColumns(v.desc.Name, err)
	}
	if !v.desc.Shared {
		return pgerror.Unsupported("validating a check of a stream with one writer").
			WithDetail("Its writer may still append rows that it has made without the check.").
			WithHint("Use ADD CHECK (…) NOT VALID, which tests the rows of later statements.")
	}
	v.desc.Schema = e.schema
	for _, name := range e.unvalidated {
		v.checks = append(v.checks, e.schema.Checks[e.schema.CheckIndex(name)])
	}
	return v.testRows(ctx)
}

// appendGrace is the time in step 2. An empty table does not get it: that is most likely being set up.
const appendGrace = 500 * time.Millisecond

// finish is what follows the change in step 2.
func (v *validation) finish(ctx context.Context) error {
	c := v.session.Cluster()
	if v.tested > 0 {
		backoff.Sleep(ctx, c.Engine.Patience.For(appendGrace))
	}
	if err := v.mark(ctx, func(check *state.Check) { check.Fenced = true }); err != nil {
		return err
	}
	if err := c.Sequencer.AwaitChecked(ctx, v.desc); err != nil {
		return err
	}
	if err := v.testRows(ctx); err != nil {
		return err
	}
	// Only a check that was dropped and added again meanwhile is not fenced.
	return v.mark(ctx, func(check *state.Check) { check.NotValid = !check.Fenced })
}

// mark changes the checks in the catalog, provided that the rows which were tested are still those of the stream.
func (v *validation) mark(ctx context.Context, change func(*state.Check)) error {
	isSame := func(d state.Desc) error {
		if d.ID != v.desc.ID || d.Config.Recovered != v.desc.Config.Recovered || !v.hasChecks(d.Schema) {
			return pgerror.Newf(pgerrcode.SerializationFailure, "relation \"%s\" has changed during the validation", v.desc.Name)
		}
		return nil
	}
	d, err := v.session.Cluster().Catalog.Statements.RedefineColumns(ctx, v.desc.Name, isSame, func(schema *state.Schema) error {
		for _, check := range v.checks {
			change(&schema.Checks[schema.CheckIndex(check.Name)])
		}
		return nil
	})
	if err = warnUnheard(v.session, err); err == nil {
		v.desc = d
	}
	return err
}

func (v *validation) hasChecks(schema *state.Schema) bool {
	return !slices.ContainsFunc(v.checks, func(check state.Check) bool {
		i := schema.CheckIndex(check.Name)
		return i < 0 || !slices.Equal(schema.Checks[i].Condition, check.Condition)
	})
}

// testRows tests the entries after v.tested.
func (v *validation) testRows(ctx context.Context) error {
	s, schema := v.session, *v.desc.Schema
	schema.Checks = v.checks
	rules, err := rowrule.Plan(s.Planner, nil, rowrule.Describe(v.desc.Name, 0, &schema))
	if err != nil {
		return err
	}
	decoder, row := rowcodec.NewDecoder(&schema, nil), make([]query.Value, schema.Visible(len(schema.Columns)))
	var steps turn.Counter
	v.tested, err = s.Cluster().Sequencer.Scan(ctx, v.desc, v.tested, func(e *replication.Entry) error {
		steps.Tick(ctx)
		if err := decoder.Decode(e.Data, row); err != nil {
			return err
		}
		err := rules.Check(ctx, s.Codec(), row)
		if told, ok := errors.AsType[*pgerror.Error](err); ok && told.Code == pgerrcode.CheckViolation {
			told.Message = fmt.Sprintf("check constraint \"%s\" of relation \"%s\" is violated by some row", told.Constraint, v.desc.Name)
			return told.WithDetail("The row has entry_id %d.", e.ID).WithHint("With NOT VALID, a check applies only to new rows.")
		}
		return err
	})
	return err
}
