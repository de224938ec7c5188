package admin

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/pgname"
)

// A statement or a transaction may drop a key or a check, and add a better one. If a racing row refuted the new rule, the
// table would be left with neither, and might soon have rows that rule the old one out too. So the rules that are dropped
// beside a validation stay in force until the entry that marks the new ones as valid.
//
// Such a rule may have to give way earlier: something else takes its name, or it is the primary key and the table gets
// another. A stand-in with the same columns or condition then takes its place. Only a rule that loses a column goes at once.

// replacedRules are the valid rules that a statement drops, and that stay until its new ones are valid.
type replacedRules struct {
	keys, checks []replacedRule
}

// replacedRule has indexes in Schema.Keys or Schema.Checks. They are equal unless the rule has a stand-in.
type replacedRule struct{ former, kept int }

// keepReplaced changes the schema that a statement makes of a table, so that the rules which it drops stay in force.
func keepReplaced(s Session, before state.Desc, schema *state.Schema) (r replacedRules) {
	now, _ := s.Snapshot().StreamByID(before.ID) // a draft may have renamed it
	names := ruleNames{s, now.Name, schema}
	isLost := func(position int) bool { return schema.Columns[position-1].Dropped }
	for _, k := range before.Schema.ValidKeys() {
		i := k.Number - 1
		switch {
		case !schema.Keys[i].Dropped, slices.ContainsFunc(k.Columns, isLost), hasTwin(k, schema.FurtherKeys()):
		case names.fitKey(*k.UniqueKey):
			schema.Keys[i], r.keys = *k.UniqueKey, append(r.keys, replacedRule{i, i})
		default:
			standIn := state.UniqueKey{Name: names.ofStandIn(k.Name), Columns: k.Columns, Constraint: state.Unique}
			schema.Keys, r.keys = append(schema.Keys, standIn), append(r.keys, replacedRule{i, len(schema.Keys)})
		}
	}
	for i, c := range before.Schema.Checks {
		switch {
		case c.Dropped, c.NotValid, !schema.Checks[i].Dropped, !c.Fits(schema):
		case names.fitCheck(c):
			schema.Checks[i], r.checks = c, append(r.checks, replacedRule{i, i})
		default:
			standIn := state.Check{Name: names.ofStandIn(c.Name), Condition: c.Condition} // a fence would fail the appends under way
			schema.Checks, r.checks = append(schema.Checks, standIn), append(r.checks, replacedRule{i, len(schema.Checks)})
		}
	}
	return r
}

func (r replacedRules) isEmpty() bool { return len(r.keys)+len(r.checks) == 0 }

// drop ends the rules, now that the new ones are valid.
func (r replacedRules) drop(schema *state.Schema) {
	for _, k := range r.keys {
		schema.Keys[k.kept].Dropped = true
	}
	for _, c := range r.checks {
		schema.Checks[c.kept].Dropped = true
	}
}

// restore replaces each stand-in with its former rule, if that fits again. A dropped rule never returns, so it is added anew.
func (r replacedRules) restore(s Session, table string, schema *state.Schema) {
	names := ruleNames{s, table, schema}
	for _, k := range r.keys {
		if former := schema.Keys[k.former]; k.kept != k.former && !schema.Keys[k.kept].Dropped && names.fitKey(former) {
			schema.Keys[k.kept].Dropped = true
			schema.Keys = append(schema.Keys, state.UniqueKey{Name: former.Name, Columns: former.Columns, Constraint: former.Constraint})
		}
	}
	for _, c := range r.checks {
		if former := schema.Checks[c.former]; c.kept != c.former && !schema.Checks[c.kept].Dropped && names.fitCheck(former) {
			schema.Checks[c.kept].Dropped = true
			schema.Checks = append(schema.Checks, state.Check{Name: former.Name, Condition: former.Condition})
		}
	}
}

// undone returns a schema as it would be if its statement had not dropped the rules. The stand-ins are its last ones.
func (r replacedRules) undone(schema state.Schema) state.Schema {
	schema.Keys, schema.Checks = slices.Clone(schema.Keys), slices.Clone(schema.Checks)
	for _, k := range r.keys {
		if k.kept != k.former {
			schema.Keys[k.former].Dropped, schema.Keys = false, schema.Keys[:len(schema.Keys)-1]
		}
	}
	for _, c := range r.checks {
		if c.kept != c.former {
			schema.Checks[c.former].Dropped, schema.Checks = false, schema.Checks[:len(schema.Checks)-1]
		}
	}
	return schema
}

// ruleNames tells which rules a table with a schema can get.
type ruleNames struct {
	session Session
	table   string
	schema  *state.Schema
}

func (n ruleNames) isTaken(name string) bool {
	return hasConstraint(n.table, n.schema, name) || isOtherRelation(n.session, n.table, name)
}

func (n ruleNames) fitKey(k state.UniqueKey) bool {
	allowsNull := func(position int) bool { return !n.schema.Columns[position-1].NotNull }
	mayBePrimary := n.schema.PrimaryColumns() == nil && !slices.ContainsFunc(k.Columns, allowsNull)
	return !n.isTaken(k.Name) && (k.Constraint != state.PrimaryKey || mayBePrimary)
}

func (n ruleNames) fitCheck(c state.Check) bool { return !hasConstraint(n.table, n.schema, c.Name) }

func (n ruleNames) ofStandIn(rule string) string {
	const suffix = "_former"
	return state.FreeName(pgname.Cut(rule, pgname.MaxLen-len(suffix))+suffix, n.isTaken)
}
