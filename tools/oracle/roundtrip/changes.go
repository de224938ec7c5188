package roundtrip

import (
	"slices"
	"strings"
)

// A change alters the model, and returns the ALTER action that does the same. It returns "" if it does not apply to
// the column.
type change func(d dice, r *relation, c *column) string

var changes = []change{addColumn, dropColumn, renameColumn, widenColumn, setDefault, dropDefault, dropNotNull, addCheck}

// alter makes a random change, and returns its statement.
func (r *relation) alter(d dice) string {
	for {
		apply := pick(d, changes...)
		for _, c := range shuffled(d, r.columns) {
			if action := apply(d, r, c); action != "" {
				return "ALTER " + r.noun() + " " + r.name + " " + action
			}
		}
	}
}

func addColumn(d dice, r *relation, _ *column) string {
	c := r.add(anyType(d))
	if d.oneIn(2) {
		c.drawDefault(d, false)
		c.notNull = c.byDefault != nil && d.oneIn(3)
	}
	c.values = slices.Repeat([]value{c.byDefault}, r.rows)
	return "ADD COLUMN " + r.declaration(c)
}

func dropColumn(_ dice, r *relation, c *column) string {
	if c.fixed || len(r.plainColumns()) == 1 {
		return ""
	}
	r.columns = filtered(r.columns, func(other *column) bool { return other != c })
	return "DROP COLUMN " + c.name
}

func renameColumn(_ dice, r *relation, c *column) string {
	former := c.name
	c.name = r.newName()
	return "RENAME COLUMN " + former + " TO " + c.name
}

func widenColumn(_ dice, r *relation, c *column) string {
	if c.typ.wider == "" || c == r.counterColumn {
		return ""
	}
	for i, v := range c.values {
		if v != nil && c.typ.widen != nil {
			c.values[i] = value(c.typ.widen(string(v)))
			if c == r.keyColumn {
				r.latest[string(c.values[i])] = r.latest[string(v)]
			}
		}
	}
	if c.byDefault != nil && c.unrounded != nil {
		c.byDefault, c.unrounded = c.unrounded, nil
		// Widening pads with zeros, and the extra digit of the unrounded default replaces one of them.
		if c.typ.widen != nil {
			c.byDefault = value(strings.TrimSuffix(c.typ.widen(string(c.byDefault)), "0"))
		}
	} else if c.byDefault != nil && c.typ.widen != nil {
		c.byDefault = value(c.typ.widen(string(c.byDefault)))
	}
	c.typ = typeNamed(c.typ.wider)
	return "ALTER COLUMN " + c.name + " TYPE " + c.typ.sql
}

func setDefault(d dice, _ *relation, c *column) string {
	if c.fixed {
		return ""
	}
	c.drawDefault(d, d.oneIn(3))
	return "ALTER COLUMN " + c.name + " SET DEFAULT " + c.defaultSQL
}

func dropDefault(_ dice, _ *relation, c *column) string {
	if c.byDefault == nil || c.notNull {
		return ""
	}
	c.defaultSQL, c.byDefault = "", nil
	return "ALTER COLUMN " + c.name + " DROP DEFAULT"
}

func dropNotNull(_ dice, _ *relation, c *column) string {
	if c.fixed || !c.notNull {
		return ""
	}
	c.notNull = false
	return "ALTER COLUMN " + c.name + " DROP NOT NULL"
}

func addCheck(_ dice, r *relation, c *column) string {
	if c.fixed || !c.notNull {
		return ""
	}
	c.fixed = true
	action := "ADD CHECK (" + c.name + " IS NOT NULL)"
	if r.isClaimed() {
		action += " NOT VALID"
	}
	return action
}
