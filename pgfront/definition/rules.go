package definition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/query/datum"
)

var serialTypes = map[datum.OID]string{datum.Int2OID: "smallserial", datum.Int4OID: "serial", datum.Int8OID: "bigserial"}

// counterText is columnText for the column of a counter.
func counterText(c state.Column, counter state.Counter) string {
	if counter.Identity == state.Serial {
		return quote.Name(c.Name) + " " + serialTypes[datum.OID(c.Type)] +
			either(counter.Name == "", "", " DEFAULT nextval("+quote.Literal(quote.Name(counter.Name))+")")
	}
	var options []string
	if counter.Name != "" {
		options = append(options, "SEQUENCE NAME "+quote.Name(counter.Name))
	}
	if counter.Start != 1 {
		options = append(options, fmt.Sprint("START WITH ", counter.Start))
	}
	return fmt.Sprintf("%s %s GENERATED %s AS IDENTITY", quote.Name(c.Name), typeText(c), counter.Identity) +
		either(options == nil, "", " ("+strings.Join(options, " ")+")")
}

func checkText(c state.Check, schema *state.Schema) string {
	condition := rowrule.Condition(c, schema)
	return "CONSTRAINT " + quote.Name(c.Name) + " CHECK " + either(strings.HasPrefix(condition, "("), condition, "("+condition+")")
}

func (c *comparison) compareCounter() {
	stated, present := c.stated.Request.Schema, c.desc.Schema
	wanted, states := stated.CounterIndex()
	if !states {
		return
	}
	const reason = "Only CREATE TABLE declares a counter."
	name := stated.Columns[wanted].Name
	switch has := present.Counter; {
	case has == nil || (has.Column-1 != c.snapshot.ColumnKnownAs(c.desc, name) && present.Columns[has.Column-1].Name != name):
		c.note(Impossible, columnFact(name, "has no counter"), reason)
	case has.Identity != stated.Counter.Identity || has.Start != stated.Counter.Start:
		c.note(Kept, columnFact(name, "has another kind of counter"), reason)
	}
}

// compareChecks matches the stated checks with the present ones by their conditions. A missing check is an error, as a
// missing key is.
func (c *comparison) compareChecks() {
	stated, present := c.stated.Request.Schema, c.desc.Schema
	for _, check := range stated.Checks {
		condition := rowrule.Condition(check, stated)
		isStated := func(has state.Check) bool { return !has.Dropped && rowrule.Condition(has, present) == condition }
		if slices.ContainsFunc(present.Checks, isStated) {
			continue
		}
		readsFormerColumn := slices.ContainsFunc(check.Condition, func(f state.Fragment) bool {
			return f.Column != 0 && c.isFormerColumn(stated.NameOf(f.Column))
		})
		action := c.addCheck(checkText(check, stated))
		if present.CheckIndex(check.Name) >= 0 {
			action = "DROP CONSTRAINT " + quote.Name(check.Name) + ", " + action
		}
		diff := Difference{Verdict: Impossible, Fact: "it lacks the check " + condition, Alter: c.alter(action),
			Reason: "Existing rows, or other versions of the program, may violate that check."}
		if readsFormerColumn {
			diff.Verdict, diff.Alter, diff.Reason = Kept, "", "It reads a column that was dropped or renamed."
		}
		c.found = append(c.found, diff)
	}
}

// addCheck returns the action of ALTER that adds a check. Only the rows of a shared stream can be validated.
func (c *comparison) addCheck(check string) string {
	return "ADD " + check + either(c.desc.Shared, "", " NOT VALID")
}
