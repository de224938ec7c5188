package definition

import (
	"fmt"
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
)

// Stated is what a CREATE statement says.
type Stated struct {
	// Request is what the statement would create. Columns and Options tell which parts of that it has spelled out.
	Request state.CreateRequest
	Columns []sql.ColumnDef
	Options []sql.Option

	// SetDefault reads an expression for the type of a column, and makes it the column's default.
	SetDefault func(*state.Column, *pg_query.Node) error
	// Expires reports whether a limit may remove some of the stream's entries right away.
	Expires func(state.Retention) bool
}

// Verdict is what CREATE OR ALTER does about a difference.
type Verdict int

const (
	Applied    Verdict = iota // the stated value replaces the present one
	Kept                      // the present value stays, with a warning
	Impossible                // the statement fails
)

// Difference is one respect in which a stream or a consumer is not as stated.
type Difference struct {
	Verdict Verdict
	Fact    string // what differs, as a clause: option "retention" is '90d', not '30d'
	Reason  string // a sentence about why it is not Applied
	Alter   string // the statement that removes the difference; "" if there is none
	Instead string // sentences about what to do if it is Impossible; "" if Alter says that, or only another column helps

	// Alter, as the parser would return it:
	column  *sql.ColumnAction
	options []sql.Option
}

// Differences are in the order of the statement.
type Differences []Difference

// Compare returns the differences between a statement and d, which is in the snapshot. For a consumer, the caller
// has checked that both read the same stream, with the same WHERE and due.
func Compare(stated Stated, snapshot *state.Snapshot, d state.Desc) Differences {
	c := comparison{stated: stated, snapshot: snapshot, desc: d, present: presentOf(snapshot, d), follows: snapshot.Inherited(d)}
	c.compareColumns()
	c.compareOptions()
	c.comparePlacement()
	return c.found
}

// comparison is one call of Compare.
type comparison struct {
	stated   Stated
	snapshot *state.Snapshot
	desc     state.Desc
	present  subject
	follows  state.Follows
	found    Differences
}

// alter returns the ALTER statement with an action.
func (c *comparison) alter(action string) string {
	return "ALTER " + noun(c.present.CreateRequest) + " " + quote.Name(c.desc.Name) + " " + action
}

// compareOption returns a clause about an option whose stated value is not the present one, or "".
func (c *comparison) compareOption(o option) (fact, assignment string) {
	has, wants := o.value(c.present), o.value(subject{c.stated.Request, c.present.columns})
	if has != wants {
		fact = fmt.Sprintf("option \"%s\" is %s, not %s", o.name, has, wants)
	}
	return fact, o.name + " = " + wants
}

func (c *comparison) compareOptions() {
	for _, stated := range c.stated.Options {
		o, known := optionNamed(stated.Name)
		if !known || o.class == placing || o.name == "key" { // the unknown ones are for a restore
			continue
		}
		fact, assignment := c.compareOption(o)
		diff := Difference{Fact: fact, Alter: c.alter("SET (" + assignment + ")"), options: []sql.Option{stated}}
		switch {
		case fact == "":
			continue
		case o.class == fixed:
			diff = Difference{Verdict: Impossible, Fact: fact, Reason: "That option cannot be changed."}
		case o.name == "lease" && c.exceedsMaxLease():
			diff.Verdict, diff.Reason = Kept, "That lease exceeds the present max_lease."
			diff.Alter = c.alter("SET (" + assignment + ", max_lease = " + durationText(c.stated.Request.Lease, unset) + ")")
		default:
			if diff.Reason = c.lossBy(o.name); diff.Reason != "" {
				diff.Verdict = Kept
			}
		}
		c.found = append(c.found, diff)
	}
}

// exceedsMaxLease reports whether the stated lease is above a max_lease that the statement leaves as it is.
func (c *comparison) exceedsMaxLease() bool {
	stated := c.stated.Request
	return stated.MaxLease == 0 && c.desc.MaxLease > 0 && stated.Lease > c.desc.MaxLease
}

// lossBy says how the stated value of an option could lose entries, or returns "".
func (c *comparison) lossBy(option string) string {
	had, has, wants := c.desc.FormerRetention, c.desc.Retention, c.stated.Request.Retention
	switch {
	case option == "retention":
		return c.lossByLimit(int64(had.Age), int64(has.Age), int64(wants.Age), state.Retention{Age: wants.Age})
	case option == "retention_bytes":
		return c.lossByLimit(had.Bytes, has.Bytes, wants.Bytes, state.Retention{Bytes: wants.Bytes})
	case option == "hold" && c.desc.Consumer.Hold:
		return "Without the hold, retention could remove entries that the consumer needs."
	}
	return ""
}

func (c *comparison) lossByLimit(had, has, wants int64, limit state.Retention) string {
	switch {
	case wants > 0 && wants < has:
		return "A lower limit could remove entries that a later version of the program needs."
	case wants > 0 && has == 0 && had > 0:
		return "The stream's limit was removed, so all of its entries may be needed."
	case wants > 0 && has == 0 && c.stated.Expires(limit):
		return "The stream may have entries beyond that limit, which would be removed now."
	}
	return ""
}

// comparePlacement makes one difference of members, replicas and regions, because the nodes are chosen for all three.
func (c *comparison) comparePlacement() {
	var diff Difference
	var facts, assignments []string
	for _, stated := range c.stated.Options {
		if o, _ := optionNamed(stated.Name); o.class == placing {
			fact, assignment := c.compareOption(o)
			staysInherited := o.name == "regions" && c.follows.Regions && len(c.stated.Request.Regions) == 0
			if fact != "" && !staysInherited {
				facts = append(facts, fact)
			}
			assignments, diff.options = append(assignments, assignment), append(diff.options, stated)
		}
	}
	if facts == nil {
		return
	}
	diff.Fact, diff.Alter = strings.Join(facts, ", and "), c.alter("SET ("+strings.Join(assignments, ", ")+")")
	if c.desc.Config.Old != nil || c.desc.IsRecovering() {
		diff.Verdict, diff.Reason = Kept, "Its members are changing already. Wait until walle.changes no longer lists it."
	}
	c.found = append(c.found, diff)
}

// With returns the differences that have a verdict.
func (list Differences) With(v Verdict) Differences {
	return slices.DeleteFunc(slices.Clone(list), func(d Difference) bool { return d.Verdict != v })
}

// Actions returns what ALTER would be given to remove the differences.
func (list Differences) Actions() (columns []sql.ColumnAction, set sql.SetOptions) {
	for _, d := range list {
		if d.column != nil {
			columns = append(columns, *d.column)
		}
		set.Options = append(set.Options, d.options...)
	}
	return columns, set
}

// Script returns the ALTER statements that remove the differences, as far as there are any.
func (list Differences) Script() string {
	var statements []string
	for _, d := range list {
		if d.Alter != "" {
			statements = append(statements, d.Alter+";")
		}
	}
	return strings.Join(statements, " ")
}

// Facts returns a sentence for each difference.
func (list Differences) Facts() string {
	sentences := make([]string, len(list))
	for i, d := range list {
		sentences[i] = strings.ToUpper(d.Fact[:1]) + d.Fact[1:] + "."
	}
	return strings.Join(sentences, " ")
}
