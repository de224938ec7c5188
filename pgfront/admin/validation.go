package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/keycheck"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// rowTest checks the existing rows of a shared stream against new constraints, in bounded memory. Each call of run
// continues where the previous one stopped.
type rowTest struct {
	session Session
	wanted  commit.Rules

	last replication.EntryID // the last entry checked so far

	keys    *keycheck.Check // nil until a row has a key
	endKeys func()
}

func (t *rowTest) close() {
	if t.keys != nil {
		t.endKeys()
	}
}

// run checks the entries that were appended since the previous run. d's schema must already include the constraints.
func (t *rowTest) run(ctx context.Context, d state.Desc) error {
	if !d.Shared {
		return pgerror.Unsupported("validating a check of a stream with one writer").
			WithDetail("Its writer may still append rows that it has made without the check.").
			WithHint("Use ADD CHECK (…) NOT VALID, which tests the rows of later statements.")
	}
	var checks []state.Check
	for _, i := range t.wanted.Checks {
		checks = append(checks, d.Schema.Checks[i])
	}
	testChecks, err := planChecks(t.session, d, checks)
	if err != nil {
		return err
	}
	needsAll := len(t.wanted.Keys)+len(t.wanted.NotNull) > 0
	var steps turn.Counter
	var scratch [256]byte
	last, err := t.scan(ctx, d, t.last, func(e *replication.Entry) error {
		steps.Tick(ctx)
		if needsAll && e.ID != t.last+1 {
			return errRowsMissing(d.Name)
		}
		t.last = e.ID
		for _, i := range t.wanted.NotNull {
			if d.Schema.IsNull(e.Data, i) {
				return errHasNulls(d, i, e.ID)
			}
		}
		if err := t.noteKeys(ctx, d, e, scratch[:]); err != nil {
			return err
		}
		return testChecks(ctx, e)
	})
	switch {
	case err != nil:
		return err
	case needsAll && last > t.last:
		return errRowsMissing(d.Name)
	}
	t.last = max(t.last, last)
	return t.findDuplicate(ctx, d)
}

// scan is like sequencer.Service.Scan, but also works for a table that the transaction has created.
func (t *rowTest) scan(ctx context.Context, d state.Desc, after replication.EntryID, visit func(*replication.Entry) error) (last replication.EntryID, _ error) {
	if !state.IsProvisional(d.ID) {
		return t.session.Cluster().Sequencer.Scan(ctx, d, after, visit)
	}
	last = after
	for _, data := range t.session.NewRows(d.ID)[after:] {
		last++
		if err := visit(&replication.Entry{ID: last, Data: data}); err != nil {
			return 0, err
		}
	}
	return last, nil
}

func (t *rowTest) noteKeys(ctx context.Context, d state.Desc, e *replication.Entry, scratch []byte) (err error) {
	for _, i := range t.wanted.Keys {
		k := d.Schema.FurtherKey(i + 1)
		value := k.Value(e.Data, scratch)
		if value == nil {
			continue
		}
		if len(value) > state.KeyMax {
			return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "could not create unique index \"%s\"", k.Name).
				WithDetail("The key of the row with entry_id %d has %d bytes, and the limit is %d.", e.ID, len(value), state.KeyMax).
				WithHint("Choose columns with shorter values.")
		}
		if t.keys == nil {
			if t.keys, t.endKeys, err = t.session.NewKeyCheck(ctx); err != nil {
				return err
			}
		}
		if err := t.keys.Add(state.KeyValue{Further: k.Number, Value: string(value)}, int64(e.ID), 1, 0); err != nil {
			return err
		}
	}
	return nil
}

// findDuplicate returns the error for the first row that repeats a key.
func (t *rowTest) findDuplicate(ctx context.Context, d state.Desc) error {
	if t.keys == nil {
		return nil
	}
	conflict, err := t.keys.First(ctx)
	if conflict == nil {
		return err
	}
	k, id := d.Schema.FurtherKey(conflict.Further), replication.EntryID(conflict.Row)
	what := "A key"
	_, _ = t.scan(ctx, d, id-1, func(e *replication.Entry) error { // this scan only serves the error message
		if e.ID == id {
			what = rowcodec.DescribeKey(k, k.Value(e.Data, nil))
		}
		return errEnough
	})
	told := pgerror.Newf(failure.CodeOf(engine.KindEntryExists), "could not create unique index \"%s\"", k.Name).
		WithDetail("%s is duplicated.", what).
		WithHint("Rows cannot be deleted. Add a column to the key, or copy the distinct rows into another table that has it.")
	told.Schema, told.Table, told.Constraint = "public", d.Name, k.Name
	return told
}

var errEnough = errors.New("the other entries are not needed")

// planChecks returns a function that evaluates the given CHECK constraints of d on an entry.
func planChecks(s Session, d state.Desc, checks []state.Check) (func(context.Context, *replication.Entry) error, error) {
	if checks == nil {
		return func(context.Context, *replication.Entry) error { return nil }, nil
	}
	schema := *d.Schema
	schema.Checks = checks
	planned, err := rowrule.Plan(s.Planner, nil, rowrule.Describe(d.Name, 0, &schema))
	decoder, row := rowcodec.NewDecoder(&schema, nil), make([]query.Value, schema.Visible(len(schema.Columns)))
	return func(ctx context.Context, e *replication.Entry) error {
		if err := decoder.Decode(e.Data, row); err != nil {
			return err
		}
		err := planned.Check(ctx, s.Codec(), row)
		if told, ok := errors.AsType[*pgerror.Error](err); ok && told.Code == pgerrcode.CheckViolation {
			told.Message = fmt.Sprintf("check constraint \"%s\" of relation \"%s\" is violated by some row", told.Constraint, d.Name)
			return told.WithDetail("The row has entry_id %d.", e.ID).WithHint("With NOT VALID, a check applies only to new rows.")
		}
		return err
	}, err
}

// errRowsMissing refuses to add a key or NOT NULL to a table with trimmed or abandoned rows. A restore could bring
// back rows that violate the constraint. For a CHECK that is no problem, because a restore can mark it NOT VALID.
func errRowsMissing(table string) error {
	return pgerror.Unsupported("adding a unique key or NOT NULL to a table with trimmed or abandoned rows").
		WithDetail("Table \"%s\" has rows that cannot be tested, and a restore can bring them back.", table).
		WithHint("Create another table with the constraint. " + hintCopyRows + " Move any counter past the rows with setval().")
}
