package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/query/pgerror"
)

// A new key or check counts as valid only once all rows are known to satisfy it. Nothing locks the table meanwhile:
//
//  1. The rows so far are tested. If one fails, nothing has changed.
//  2. The catalog gets the rules, as NotValid. New statements apply a check, and the appends under way get time to arrive.
//     The key of a large table is still Building: the members index it, so that the sequencer will not have to scan.
//  3. The checks become Fenced and the keys stop Building. Once the sequencer has heard of that, it takes no row that
//     violates them (S10). The rows since step 1 are tested.
//  4. The rules are marked as valid. After any failure, the statement drops those that it has added instead.
//     Only this step drops the rules that they replace: see replaced.go.
//
// The rules are in the catalog, so a failover of the sequencer changes nothing. If the statement's own node fails, they
// stay NotValid until another statement validates or drops them. NOT NULL begins as a check: see not_null.go.
//
// A writer with a claim has no fence, so its stream gets new checks only as NOT VALID.

// rules are some keys and checks of a stream, by their indexes in Schema.Keys and Schema.Checks. These lists only grow.
type rules struct{ keys, checks []int }

func (r rules) isEmpty() bool { return len(r.keys)+len(r.checks) == 0 }

// withIndex adds i to a list that lacks it.
func withIndex(list []int, i int) []int {
	if slices.Contains(list, i) {
		return list
	}
	return append(list, i)
}

// validation is those steps for one statement.
type validation struct {
	session Session
	before  state.Desc // as the statement has found it
	desc    state.Desc // with the schema that the statement makes
	wanted  rules      // that the rows must satisfy
	added   rules      // those of them that the statement adds
	rows    rowTest

	replaced replacedRules
	isUndone bool // it has failed, and nothing of the statement stays
}

// newValidation is for a statement that gives a stream the schema after. The caller must close it.
func newValidation(s Session, before state.Desc, after *state.Schema, wanted rules) *validation {
	from := func(first int, list []int) []int {
		return slices.DeleteFunc(slices.Clone(list), func(i int) bool { return i < first })
	}
	v := &validation{session: s, before: before, desc: before, wanted: wanted, rows: rowTest{session: s, wanted: wanted},
		added: rules{from(len(before.Schema.Keys), wanted.keys), from(len(before.Schema.Checks), wanted.checks)}}
	v.desc.Schema = after
	return v
}

func (v *validation) close() { v.rows.close() }

// isFor reports whether d is still the stream that the statement has found.
func (v *validation) isFor(d state.Desc) bool {
	return d.ID == v.before.ID && d.Config.Recovered == v.before.Config.Recovered && d.Schema.Equal(v.before.Schema)
}

// begin is step 1.
func (v *validation) begin(ctx context.Context) error {
	if !v.desc.Shared {
		return pgerror.Unsupported("validating a check of a stream with one writer").
			WithDetail("Its writer may still append rows that it has made without the check.").
			WithHint("Use ADD CHECK (…) NOT VALID, which tests the rows of later statements.")
	}
	if state.IsProvisional(v.desc.ID) { // its transaction adds no rule behind rows
		return nil
	}
	return v.rows.run(ctx, v.desc)
}

// unindexedBytes is the size up to which a sequencer may scan a table for a new key.
const unindexedBytes = 256 << 10

// prepare completes the schema of step 2.
func (v *validation) prepare(schema *state.Schema) {
	for _, i := range v.added.keys {
		k := schema.FurtherKey(i + 1)
		k.Building = v.rows.bytes > unindexedBytes && !hasTwin(k, v.before.Schema.FurtherKeys())
	}
	v.replaced = keepReplaced(v.session, v.before, schema)
}

// finish is all that follows the entry of step 2, which has made the stream changed.
func (v *validation) finish(ctx context.Context, changed state.Desc) error {
	lasting, cancel := v.session.Uninterrupted(ctx)
	defer cancel()
	v.desc = changed
	isUndoable := v.addsOnlyRules()
	if !isUndoable { // to stop would leave a part of the statement
		ctx = lasting
	}
	failure := v.validate(ctx)
	if failure == nil || !v.session.Cluster().Catalog.Snapshot().Has(v.desc.ID) {
		return failure
	}
	if isUndoable && v.added.isEmpty() && v.replaced.isEmpty() {
		v.isUndone = true
		return failure
	}
	switch err := v.change(lasting, v.takeBack); {
	case err == nil && v.wanted.areAll(valid, v.desc.Schema):
		return nil
	case err != nil || !v.added.areAll(dropped, v.desc.Schema):
		return v.errHalfDone(failure, "The statement has taken effect, but its new constraints may not be valid, and those that they replace may remain.",
			"\\d shows them. Use VALIDATE CONSTRAINT, and drop those that you do not want.")
	case !isUndoable:
		return v.errHalfDone(failure, "The new constraints that needed a validation were taken back, and those that they were to replace stay, "+
			"unless these have lost a column. The statement's other changes stay.", "Remove the cause, and change these constraints again.")
	}
	v.isUndone = true
	return failure
}

// addsOnlyRules reports whether takeBack undoes all of the statement.
func (v *validation) addsOnlyRules() bool {
	before, rest := v.before.Schema, v.replaced.undone(*v.desc.Schema)
	rest.Keys, rest.Checks = rest.Keys[:len(rest.Keys)-len(v.added.keys)], rest.Checks[:len(rest.Checks)-len(v.added.checks)]
	return rest.Equal(before)
}

// appendGrace is the time in step 2. An empty table does not get it: that is most likely being set up.
const appendGrace = 500 * time.Millisecond

func (v *validation) validate(ctx context.Context) error {
	c, schema := v.session.Cluster(), v.desc.Schema
	isBuilding := slices.ContainsFunc(v.wanted.keys, func(i int) bool { return schema.Keys[i].Building })
	isUnfenced := slices.ContainsFunc(v.wanted.checks, func(i int) bool { return !schema.Checks[i].Fenced })
	if isUnfenced && v.rows.last > 0 {
		backoff.Sleep(ctx, c.Engine.Patience.For(appendGrace))
	}
	if isBuilding {
		c.Indexes.AwaitKeys(ctx, v.desc, v.rows.last)
	}
	if isBuilding || isUnfenced {
		if err := v.change(ctx, v.enforce); err != nil {
			return err
		}
	}
	if err := c.Sequencer.AwaitChecked(ctx, v.desc); err != nil {
		return err
	}
	if err := v.rows.run(ctx, v.desc); err != nil {
		return err
	}
	return v.change(ctx, v.markValid)
}

// change edits the stream's schema, whatever its name is by now.
func (v *validation) change(ctx context.Context, edit func(state.Desc, *state.Schema) error) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	catalog := v.session.Cluster().Catalog
	found, exists := catalog.Snapshot().StreamByID(v.desc.ID)
	if !exists {
		return errChangedMeanwhile(v.desc.Name)
	}
	isSame := func(now state.Desc) error {
		found = now
		if now.ID != v.desc.ID || !now.Schema.Extends(v.desc.Schema) {
			return errChangedMeanwhile(v.desc.Name)
		}
		return nil
	}
	lasting, cancel := v.session.Uninterrupted(ctx) // or a cancel would leave the outcome unknown
	defer cancel()
	d, err := catalog.Statements.RedefineColumns(lasting, found.Name, isSame, func(schema *state.Schema) error { return edit(found, schema) })
	if err = judgeUnheard(err); err == nil {
		v.desc = d
	}
	return err
}

// mustStand returns an error if another statement has dropped a rule, or a recovery may have replaced rows that were tested.
func (v *validation) mustStand(now state.Desc) error {
	if now.Config.Recovered != v.before.Config.Recovered || slices.Contains(v.wanted.standings(now.Schema), dropped) {
		return errChangedMeanwhile(now.Name)
	}
	return nil
}

func (v *validation) enforce(now state.Desc, schema *state.Schema) error {
	for _, i := range v.wanted.keys {
		schema.Keys[i].Building = false
	}
	for _, i := range v.wanted.checks {
		schema.Checks[i].Fenced = true
	}
	return v.mustStand(now)
}

func (v *validation) markValid(now state.Desc, schema *state.Schema) error {
	v.wanted.markValid(schema)
	v.replaced.drop(schema)
	return v.mustStand(now)
}

func (r rules) markValid(schema *state.Schema) {
	for _, i := range r.keys {
		schema.Keys[i].NotValid, schema.Keys[i].Building = false, false
	}
	for _, i := range r.checks {
		schema.Checks[i].NotValid = false
		maybeMakeNotNull(schema, i)
	}
}

// takeBack leaves a rule that another statement has validated, since its program relies on it.
func (v *validation) takeBack(now state.Desc, schema *state.Schema) error {
	if v.wanted.areAll(valid, schema) {
		v.replaced.drop(schema)
		return nil
	}
	for _, i := range v.added.keys {
		k := &schema.Keys[i]
		k.Dropped = k.Dropped || k.NotValid
	}
	for _, i := range v.added.checks {
		c := &schema.Checks[i]
		c.Dropped = c.Dropped || c.NotValid
	}
	v.replaced.restore(v.session, now.Name, schema)
	return nil
}

// standing is how far a rule has got.
type standing uint8

const (
	dropped standing = iota
	notValid
	valid
)

func (r rules) standings(schema *state.Schema) (list []standing) {
	add := func(isDropped, isNotValid bool) {
		switch {
		case isDropped:
			list = append(list, dropped)
		case isNotValid:
			list = append(list, notValid)
		default:
			list = append(list, valid)
		}
	}
	for _, i := range r.keys {
		add(schema.Keys[i].Dropped, schema.Keys[i].NotValid)
	}
	for _, i := range r.checks {
		c := schema.Checks[i]
		add(c.Dropped && !hasBecomeNotNull(schema, c), c.NotValid)
	}
	return list
}

// areAll reports whether all rules have one standing in a schema.
func (r rules) areAll(s standing, schema *state.Schema) bool {
	return !slices.ContainsFunc(r.standings(schema), func(other standing) bool { return other != s })
}

// errHalfDone is the error of a statement that leaves something behind. The code of its cause would promise otherwise.
func (v *validation) errHalfDone(cause error, stands, hint string) error {
	told := v.session.Explain(cause)
	why := strings.TrimSpace(fmt.Sprintf("The cause was error %s, %s. %s", told.Code, told.Message, told.Detail))
	return pgerror.Newf(codeOf(v.session, engine.KindUnknown), "relation \"%s\" was altered only in part", v.desc.Name).
		WithDetail("%s %s", stands, why).WithHint("%s", hint)
}

// codeOf returns the SQLSTATE of an outcome, which only the session's table of kinds may give.
func codeOf(s Session, kind engine.Kind) string { return s.Explain(&engine.Error{Kind: kind}).Code }

func errChangedMeanwhile(table string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "relation \"%s\" has changed during the statement", table).WithHint("Run it again.")
}
