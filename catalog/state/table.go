package state

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Check is a condition that new rows must satisfy. The catalog does not interpret it. A dropped check stays in its
// Schema, so that a restore to an earlier time can bring it back.
type Check struct {
	Name      string
	Condition Expression
	NotValid  bool `json:",omitempty"` // older rows may violate it
	// Fenced says that the sequencer refuses rows that were made without the check, even after the check is dropped.
	Fenced  bool `json:",omitempty"`
	Dropped bool `json:",omitempty"`
	// Since and Until are when the check was added and dropped, in µs since 1970. The fold sets them. Since is 0 for
	// a check from CREATE. Otherwise it is later than the previous value of Schema.ChangedAt.
	Since, Until int64 `json:",omitempty"`
}

// checksSizeMax limits the total size in bytes of a stream's checks, including the dropped ones.
const checksSizeMax = 1 << 18

// IsTable reports whether CREATE TABLE has made the stream.
func (s *Schema) IsTable() bool { return s != nil && s.Table }

// HasRules reports whether s belongs to a table, or has ever had a check or a computed default. Such a schema needs
// Version11.
func (s *Schema) HasRules() bool {
	computed := func(c Column) bool {
		return c.Current().IsComputed() || slices.ContainsFunc(c.Former, Definition.IsComputed)
	}
	return s.storesRules() || (s != nil && slices.ContainsFunc(s.Columns, computed))
}

// storesRules reports whether the encoding of s includes the section that coder.rules writes. A computed default does
// not need that section.
func (s *Schema) storesRules() bool { return s != nil && (s.Table || len(s.Checks) > 0) }

// VersionName returns the name that the column at s.Version must have.
func (s *Schema) VersionName() string {
	if s.IsTable() && s.IsUnique() {
		return InternalVersionColumn
	}
	return VersionColumn
}

// DeclaresVersion reports whether a table has a declared column named "version". That is possible only if the key's
// version has the internal name.
func (s *Schema) DeclaresVersion() bool {
	return s.VersionName() != VersionColumn && s.Index(VersionColumn) >= 0
}

// CheckIndex returns the index in Checks of the check with the given name, or -1.
func (s *Schema) CheckIndex(name string) int {
	return slices.IndexFunc(s.Checks, func(c Check) bool { return c.Name == name && !c.Dropped })
}

// Fits reports whether a schema has all columns that the check refers to.
func (c Check) Fits(s *Schema) bool { return Indexes{{Value: c.Condition}}.Fit(s) }

// NotNullCondition returns the condition "column IS NOT NULL" for the column with the given index.
func NotNullCondition(column int) Expression {
	return Expression{{Text: "(", Column: entryColumns + column + 1}, {Text: " IS NOT NULL)"}}
}

// NotNullColumn is the inverse of NotNullCondition. A sequencer can test such a check without SQL.
func (c Check) NotNullColumn() (column int, ok bool) {
	if len(c.Condition) != 2 {
		return 0, false
	}
	column, ok = c.Condition[0].ColumnIndex()
	return column, ok && slices.Equal(c.Condition, NotNullCondition(column))
}

// ChangedAt returns when a column was last redefined or a check or a key added, in µs since 1970; 0 if never.
func (s *Schema) ChangedAt() (at int64) {
	for i := range s.Columns {
		if former := s.Columns[i].Former; len(former) > 0 {
			at = max(at, former[len(former)-1].Until.UnixMicro())
		}
	}
	for i := range s.Checks {
		at = max(at, s.Checks[i].Since)
	}
	for i := range s.Keys {
		at = max(at, s.Keys[i].Since)
	}
	return at
}

// dateChecks sets the timestamps of the checks that were added or dropped between old and s.
func (s *Schema) dateChecks(old *Schema, now int64) {
	for i := range s.Checks {
		c := &s.Checks[i]
		if i >= len(old.Checks) {
			c.Since = max(now, old.ChangedAt()+1)
		}
		if c.Dropped && c.Until == 0 {
			c.Until = now
		}
	}
}

// RewindChecks undoes the changes of checks that were made after t. s must be a private copy, whose columns have
// already been rewound to t. Validations have no timestamps, so a check counts as validated only if it is validated in
// the given earlier schema, which is from before t.
func (s *Schema) RewindChecks(t time.Time, earlier *Schema) {
	later := s.Checks
	s.Checks = nil
	for i, c := range later {
		if c.Since > t.UnixMicro() {
			break
		}
		if c.Until > t.UnixMicro() && c.Fits(s) {
			c.Dropped, c.Until = false, 0
		}
		c.NotValid = i >= len(earlier.Checks) || earlier.Checks[i].NotValid
		s.Checks = append(s.Checks, c)
	}
}

func (c Check) continues(old Check) bool {
	return c.Since == old.Since && slices.Equal(c.Condition, old.Condition) && (c.Dropped || !old.Dropped)
}

func (c Check) equal(o Check) bool {
	return c.continues(o) && c.Name == o.Name && c.Dropped == o.Dropped && c.NotValid == o.NotValid
}

// extendsRules is the part of Extends that compares counters, checks and keys.
func (s *Schema) extendsRules(old *Schema) bool {
	return s.Table == old.Table && s.Counter.continues(old.Counter) &&
		len(s.Checks) >= len(old.Checks) && slices.EqualFunc(s.Checks[:len(old.Checks)], old.Checks, Check.continues) &&
		len(s.Keys) >= len(old.Keys) && slices.EqualFunc(s.Keys[:len(old.Keys)], old.Keys, UniqueKey.continues)
}

// checkRules is the part of Check that validates the key's name, the checks and the counter.
func (s *Schema) checkRules() error {
	if s.KeyName != "" && (!s.Table || !s.IsUnique() || CheckName(s.KeyName) != nil) {
		return Invalid(fmt.Sprintf("The key cannot have a constraint with the name %q.", s.KeyName), "")
	}
	size, seen := 0, make(map[string]bool)
	for _, c := range s.Checks {
		if CheckName(c.Name) != nil || (!c.Dropped && (seen[c.Name] || !c.Fits(s))) {
			return Invalid(fmt.Sprintf("The check %q has no name of its own, or lacks a column.", c.Name), "")
		}
		seen[c.Name] = seen[c.Name] || !c.Dropped
		size += NameMax + c.Condition.size()
	}
	limit := ListError{"bytes in the present and former checks of a stream", checksSizeMax, "Use fewer or shorter conditions."}
	return cmp.Or(limit.check(size), s.checkCounter())
}

func (c *coder) rules(s *Schema) {
	c.bool(&s.Table)
	c.string(&s.KeyName)
	optional(c, &s.Counter, func(counter *Counter) {
		uvarint(c, &counter.Column)
		c.string((*string)(&counter.Identity))
		uvarint(c, &counter.Start)
		c.require(1 <= counter.Column && counter.Column <= len(s.Columns))
	})
	repeated(c, &s.Checks, 7, c.check)
}

func (c *coder) check(check *Check) {
	c.string(&check.Name)
	c.expression(&check.Condition)
	c.bool(&check.NotValid)
	c.bool(&check.Fenced)
	c.bool(&check.Dropped)
	uvarint(c, &check.Since)
	uvarint(c, &check.Until)
}
