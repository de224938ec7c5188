package insert

import (
	"slices"
	"time"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// repetitionCheck implements the setting "strict", by which a client declares that it retries appends automatically. It
// refuses a row if ON CONFLICT could not recognize a retry of it, because the client would then store the row twice.
type repetitionCheck struct {
	plan     *Plan
	arbiters [][]int // see Plan.arbiters

	needsIdentity bool // only an entry_id or a version can make ON CONFLICT skip a row
	changes       bool // ON CONFLICT compares a value that differs in each attempt, such as now()
	mayBeRenamed  bool // checkName has not yet ruled out that the name used to belong to another stream
}

func newRepetitionCheck(p *Plan) repetitionCheck {
	skips := p.onConflict != sequencer.Fail
	c := repetitionCheck{plan: p, arbiters: p.arbiters(), mayBeRenamed: skips}
	c.needsIdentity = p.stmt.OnConflictDoNothing && c.arbiters == nil
	if p.stmt.OnConflictDoNothing && (skips || p.given.id >= 0) {
		var changing []int
		for i, place := range p.given.places {
			if slices.ContainsFunc(p.expressions(i), differsEachTime) {
				changing = append(changing, place)
			}
		}
		c.changes = changing != nil && c.spoilsArbiters(func(place int) bool { return slices.Contains(changing, place) })
	}
	return c
}

// checkRow looks at a row that is about to be added. isDefault is as for Columns.Encode.
func (c *repetitionCheck) checkRow(row []query.Value, isDefault []bool) error {
	p, s := c.plan, c.plan.session
	has := func(i int) bool { return i >= 0 && (isDefault == nil || !isDefault[i]) && !row[i].IsNull() }
	switch {
	case p.onConflict != sequencer.Fail && (s.Settings().Strict || s.IsGoPackage()) && c.generatesKey(isDefault):
		return errKeyGenerated
	case !s.Settings().Strict:
		return nil
	case c.needsIdentity && !has(p.given.id) && !(has(p.versions.index) && p.onConflict == sequencer.SkipSame):
		return errNeverSkips(&p.desc)
	case c.changes:
		return errValueChanges
	}
	return c.checkName()
}

// spoilsArbiters reports whether every arbiter key has a column whose value differs between attempts, so that no key
// can detect a retry.
func (c *repetitionCheck) spoilsArbiters(differs func(place int) bool) bool {
	return !slices.ContainsFunc(c.arbiters, func(places []int) bool { return !slices.ContainsFunc(places, differs) })
}

// generatesKey reports whether column defaults would prevent ON CONFLICT from recognizing a row that is sent again.
func (c *repetitionCheck) generatesKey(isDefault []bool) bool {
	given := c.plan.given
	if c.arbiters == nil {
		return given.generatesKey(isDefault)
	}
	return c.spoilsArbiters(func(place int) bool { return given.generates(place, isDefault) })
}

// changingFunctions lists the functions that return a different value in each attempt of a statement.
var changingFunctions = []string{
	"now", "transaction_timestamp", "statement_timestamp", "clock_timestamp", "random", "gen_random_uuid", "uuid_generate_v4",
}

// differsEachTime reports whether an expression returns the current time or a random value.
func differsEachTime(n *pg_query.Node) bool {
	n = withoutCasts(n)
	if name := n.GetFuncCall().GetFuncname(); name != nil {
		return slices.Contains(changingFunctions, name[len(name)-1].GetString_().GetSval())
	}
	op := n.GetSqlvalueFunction().GetOp()
	return op >= pg_query.SQLValueFunctionOp_SVFOP_CURRENT_DATE && op <= pg_query.SQLValueFunctionOp_SVFOP_LOCALTIMESTAMP_N
}

// renameWindow is how long after a RENAME clients may still be retrying earlier appends.
const renameWindow = 10 * time.Minute

// checkName finds out whether the first attempt of a retry may have gone to another stream with this name.
func (c *repetitionCheck) checkName() error {
	s, desc := c.plan.session, &c.plan.desc
	if !c.mayBeRenamed || s.Settings().Get("shared_stream_id") != "" {
		return nil
	}
	for _, change := range slices.Backward(s.Cluster().Catalog.Snapshot().NameChanges()) {
		if s.Tx().StatementTime().Sub(change.At) > renameWindow {
			break
		}
		if change.Column == 0 && change.From == desc.Name && change.To != "" && change.ID != desc.ID {
			return errNamePassed(desc.Name)
		}
	}
	c.mayBeRenamed = false // after another rename, the statement is planned again
	return nil
}

func errNeverSkips(desc *state.Desc) *pgerror.Error {
	told := pgerror.Newf(pgerror.Unverifiable, "ON CONFLICT can never skip this row of stream \"%s\"", desc.Name).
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

var errKeyGenerated = pgerror.Newf(pgerror.Unverifiable, "ON CONFLICT cannot recognize a retry of a row whose key is generated").
	WithDetail("The row gets another key each time that it is sent.").
	WithHint("Give the key in the INSERT, and send the same one in each attempt. nextval() draws a number beforehand.")

var errValueChanges = pgerror.Newf(pgerror.Unverifiable, "ON CONFLICT would not recognize a retry of this row").
	WithDetail("The row is identified by a value that differs each time, such as now() or gen_random_uuid().").
	WithHint("Compute the value in the client, and send the same one in each attempt.")

func errNamePassed(stream string) *pgerror.Error {
	return pgerror.Newf(pgerror.Unverifiable, "the name \"%s\" has recently passed to another stream", stream).
		WithDetail("ON CONFLICT does not find rows that an earlier attempt has appended to the renamed stream.").
		WithHint("Set shared_stream_id before each attempt, so that a retry cannot reach another stream.")
}
