package pgfront

import (
	"slices"
	"time"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/sequencer"
)

// advisor finds the hazards of an INSERT that asks to be guarded against duplicates or lost updates, and is not. A
// prepared statement gets each warning once.
type advisor struct {
	plan     *insertPlan
	version  int     // the index of the version among the values of a row; -1 if the statement has none
	arbiters [][]int // see insertPlan.arbiters

	// The hazards that the form of the statement allows.
	mayNeverSkip, mayChange, mayMiss bool
	expectsVersion                   bool

	once hazard.Once
}

func newAdvisor(p *insertPlan) advisor {
	a := advisor{plan: p, version: slices.Index(p.given.places, p.given.version)}
	unique, skips := p.desc.Schema.IsUnique(), p.onConflict != sequencer.Fail
	a.arbiters = p.arbiters()
	a.mayNeverSkip = p.stmt.OnConflictDoNothing && a.arbiters == nil
	a.expectsVersion = a.version >= 0 && !unique
	a.mayMiss = skips
	if p.stmt.OnConflictDoNothing && (skips || p.given.id >= 0) {
		var changing []int
		for i, place := range p.given.places {
			if slices.ContainsFunc(a.expressions(i), differsEachTime) {
				changing = append(changing, place)
			}
		}
		a.mayChange = changing != nil && a.spoilsArbiters(func(place int) bool { return slices.Contains(changing, place) })
	}
	return a
}

// spoilsArbiters reports whether each of the arbiters has a place that differs from one attempt to the next.
func (a *advisor) spoilsArbiters(differs func(place int) bool) bool {
	return !slices.ContainsFunc(a.arbiters, func(places []int) bool { return !slices.ContainsFunc(places, differs) })
}

// generatesKey reports whether defaults keep ON CONFLICT from recognizing a row that is sent again.
func (a *advisor) generatesKey(isDefault []bool) bool {
	given := a.plan.given
	if a.arbiters == nil {
		return given.generatesKey(isDefault)
	}
	return a.spoilsArbiters(func(place int) bool { return given.generates(place, isDefault) })
}

// expressions returns those that make one value of the rows. A nil one stands for a query that does not show its own.
func (a *advisor) expressions(value int) (list []*pg_query.Node) {
	for _, row := range a.plan.stmt.Rows {
		if row[value].Node != nil { // not DEFAULT
			list = append(list, row[value].Node)
		}
	}
	if q := a.plan.stmt.Query; q != nil {
		if targets := q.GetTargetList(); len(targets) == len(a.plan.given.places) {
			return append(list, targets[value].GetResTarget().GetVal())
		}
		return append(list, nil)
	}
	return list
}

// withoutCasts returns what an expression converts.
func withoutCasts(n *pg_query.Node) *pg_query.Node {
	for n.GetTypeCast() != nil {
		n = n.GetTypeCast().GetArg()
	}
	return n
}

// changingFunctions give another value in each attempt of a statement.
var changingFunctions = []string{
	"now", "transaction_timestamp", "statement_timestamp", "clock_timestamp", "random", "gen_random_uuid", "uuid_generate_v4",
}

// differsEachTime reports whether an expression is the time or a random value.
func differsEachTime(n *pg_query.Node) bool {
	n = withoutCasts(n)
	if name := n.GetFuncCall().GetFuncname(); name != nil {
		return slices.Contains(changingFunctions, name[len(name)-1].GetString_().GetSval())
	}
	op := n.GetSqlvalueFunction().GetOp()
	return op >= pg_query.SQLValueFunctionOp_SVFOP_CURRENT_DATE && op <= pg_query.SQLValueFunctionOp_SVFOP_LOCALTIMESTAMP_N
}

// checkRow looks at a row that is about to be added. isDefault is as for givenColumns.encode.
func (a *advisor) checkRow(row []query.Value, isDefault []bool) error {
	p, guard := a.plan, a.plan.session.hazards
	given := func(i int) bool { return i >= 0 && (isDefault == nil || !isDefault[i]) }
	has := func(i int) bool { return given(i) && !row[i].IsNull() }
	identified := has(p.given.id) || (has(a.version) && p.onConflict == sequencer.SkipSame)
	if a.expectsVersion && given(a.version) {
		if err := checkVersion(p.session, &a.once, &p.desc, row[a.version]); err != nil {
			return err
		}
	}
	if a.mayNeverSkip && !identified && a.once.Due(guard, hazard.NeverSkips) {
		if err := a.once.Check(guard, hazard.NeverSkips, errNeverSkips(&p.desc)); err != nil {
			return err
		}
	}
	if p.onConflict != sequencer.Fail && a.generatesKey(isDefault) {
		if p.session.released.likePackage { // it repeats the row by itself, and would not show a warning
			return guard.Refuse(hazard.NeverSkips, errKeyGenerated)
		}
		if err := a.once.Check(guard, hazard.NeverSkips, errKeyGenerated); err != nil {
			return err
		}
	}
	if a.mayChange {
		if err := a.once.Check(guard, hazard.ChangingValue, errValueChanges); err != nil {
			return err
		}
	}
	return a.checkName()
}

// checkVersion finds the hazards of the version that a row of INSERT or COPY expects. A null counts wherever it comes
// from: some drivers send their parameters as literals.
func checkVersion(s *session, once *hazard.Once, stream *state.Desc, version query.Value) error {
	switch {
	case version.IsNull():
		return once.Check(s.hazards, hazard.NullVersion, errNullVersion)
	case once.Due(s.hazards, hazard.TrimmedVersions):
		return checkTrimmedVersions(s, once, stream.ID)
	}
	return nil
}

// renameWindow is for how long after a RENAME clients may still be repeating earlier appends.
const renameWindow = 10 * time.Minute

// checkName finds out whether the first attempt of a retry may have gone to another stream with this name.
func (a *advisor) checkName() error {
	s, desc := a.plan.session, &a.plan.desc
	if !a.mayMiss || !a.once.Due(s.hazards, hazard.RenamedStream) {
		return nil
	}
	for _, c := range slices.Backward(s.server.cfg.Catalog.Snapshot().NameChanges()) {
		if s.tx.statementTime.Sub(c.At) > renameWindow {
			break
		}
		if c.Column == 0 && c.From == desc.Name && c.To != "" && c.ID != desc.ID {
			if s.settings.Get("shared_stream_id") != "" {
				return nil
			}
			return a.once.Check(s.hazards, hazard.RenamedStream, errNamePassed(desc.Name))
		}
	}
	a.mayMiss = false // after another rename, the statement is planned again
	return nil
}

func errNeverSkips(desc *state.Desc) *pgerror.Error {
	told := pgerror.Newf(pgerrcode.Warning, "ON CONFLICT can never skip this row of stream \"%s\"", desc.Name).
		WithDetail("The row has nothing that must be unique, so it is appended each time that it is sent.")
	switch key, keyed := desc.Schema.KeyIndex(); {
	case !desc.Shared:
		return told.WithHint("Give the row its entry_id.")
	case desc.Schema.HasUniqueKey():
		return told.WithHint("Use ON CONFLICT DO NOTHING without a target.")
	case keyed:
		return told.WithHint("Use ON CONFLICT (%s) DO NOTHING to skip keys that exist, or declare the key as PRIMARY KEY "+
			"in a new stream. If a key has many entries, give the row its version, and no target.",
			quote.Name(desc.Schema.Columns[key].Name))
	}
	return told.WithHint("Create the stream with a PRIMARY KEY, such as the id of a request.")
}

var errKeyGenerated = pgerror.Newf(pgerrcode.Warning, "ON CONFLICT cannot recognize a retry of a row whose key is generated").
	WithDetail("The row gets another key each time that it is sent.").
	WithHint("Give the key in the INSERT, and send the same one in each attempt. nextval() draws a number beforehand.")

var errNullVersion = pgerror.Newf(pgerrcode.Warning, "the version of a row is null, so it is not checked").
	WithDetail("The row gets the next version of its key, whatever other sessions have appended.").
	WithHint("For a key that may be new, use coalesce(max(version), 0) + 1. To take any version, leave the column out.")

var errValueChanges = pgerror.Newf(pgerrcode.Warning, "ON CONFLICT would not recognize a retry of this row").
	WithDetail("The row is identified by a value that differs each time, such as now() or gen_random_uuid().").
	WithHint("Compute the value in the client, and send the same one in each attempt.")

func errNamePassed(stream string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.Warning, "the name \"%s\" has recently passed to another stream", stream).
		WithDetail("ON CONFLICT does not find rows that an earlier attempt has appended to the renamed stream.").
		WithHint("Set shared_stream_id before each attempt, so that a retry cannot reach another stream.")
}
