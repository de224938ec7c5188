package definition

import (
	"fmt"
	"math"
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
)

// Stated is what a CREATE statement says.
type Stated struct {
	// Request is what the statement would create. Columns and Options tell which parts of the request the statement has
	// spelled out.
	Request state.CreateRequest
	Columns []sql.ColumnDef
	Options []sql.Option

	// SetDefault reads an expression for the type of a column, and makes it the column's default.
	SetDefault func(*state.Column, *pg_query.Node) error
	// IsVolatile reports whether the expression of a default may have a different value for each row of a statement.
	IsVolatile func(state.Column, *pg_query.Node) bool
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
	// Sentences that say what to do if the difference is Impossible. It is "" if Alter already says that, or if only
	// another column would help.
	Instead string

	// The statement in Alter, in parsed form.
	column  *sql.ColumnAction
	options []sql.Option
}

// Differences are in the order of the statement.
type Differences []Difference

// Compare returns the differences between a statement and d, which is in the snapshot. For a consumer, the caller has
// checked that the statement and d read the same stream, with the same WHERE clause and the same option "due".
func Compare(stated Stated, snapshot *state.Snapshot, d state.Desc) Differences {
	d.Schema, d.Mark = d.SchemaWithoutTrial(), state.Mark{} // the commit that has added trial rules may still fail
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
		if !known || o.class == placing || o.name == "key" { // the unknown options are those that only a restore uses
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
		case o.name == "hold" && c.desc.Consumer.Hold:
			diff.Verdict, diff.Reason = Kept, "Without the hold, retention could remove entries that the consumer needs."
		case o.name == "retention", o.name == "retention_bytes":
			diff.Verdict, diff.Reason = c.judgeLimit(o)
		}
		c.found = append(c.found, diff)
	}
}

// exceedsMaxLease reports whether the stated lease is above a max_lease that the statement leaves as it is.
func (c *comparison) exceedsMaxLease() bool {
	stated := c.stated.Request
	return stated.MaxLease == 0 && c.desc.MaxLease > 0 && stated.Lease > c.desc.MaxLease
}

// judgeLimit returns the verdict for a stated retention or retention_bytes that differs from the present one. The
// catalog remembers one former value of each. A statement with that value may be outdated, but it may also be
// returning to the value on purpose.
func (c *comparison) judgeLimit(o option) (_ Verdict, reason string) {
	had, has, wants := limitOf(o, c.desc.FormerRetention), limitOf(o, c.desc.Retention), limitOf(o, c.stated.Request.Retention)
	isFormer := had != state.Retention{} && o.value(limited(had)) == o.value(limited(wants))
	isLonger := extent(wants) > extent(has)
	isFirst := has == state.Retention{} && had == state.Retention{}
	switch {
	case isLonger && isFormer:
		return Impossible, "The limit was lowered from that value. A former version of the program must not raise it again."
	case isLonger:
		return Applied, ""
	case isFormer && has == state.Retention{}:
		return Kept, "The stream's limit was removed, so all of its entries may be needed."
	case isFormer:
		return Kept, "The limit was raised from that value, so a later version of the program may need the entries."
	case !isFirst:
		return Impossible, "A lower limit could remove entries that another version of the program needs."
	case c.stated.Expires(wants):
		return Impossible, "The stream may have entries beyond that limit, which would be removed now."
	}
	return Applied, ""
}

// limitOf returns the one limit of r that an option sets.
func limitOf(o option, r state.Retention) state.Retention {
	if o.name == "retention" {
		return state.Retention{Age: r.Age}
	}
	return state.Retention{Bytes: r.Bytes}
}

// limited returns a definition that has nothing but a retention.
func limited(r state.Retention) (s subject) {
	s.Retention = r
	return s
}

// extent maps a result of limitOf to a number that is larger the more entries the limit keeps.
func extent(r state.Retention) int64 {
	if limit := max(int64(r.Age), r.Bytes); limit > 0 {
		return limit
	}
	return math.MaxInt64
}

// comparePlacement combines the options members, replicas and regions into one difference, because they decide the
// placement together.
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

// With returns the differences that have the verdict v.
func (list Differences) With(v Verdict) Differences {
	return slices.DeleteFunc(slices.Clone(list), func(d Difference) bool { return d.Verdict != v })
}

// Actions returns the column actions and the options that an ALTER would need to remove the differences.
func (list Differences) Actions() (columns []sql.ColumnAction, set sql.SetOptions) {
	for _, d := range list {
		if d.column != nil {
			columns = append(columns, *d.column)
		}
		set.Options = append(set.Options, d.options...)
	}
	return columns, set
}

// Script returns the ALTER statements that remove the differences. It skips a difference that no ALTER can remove.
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
