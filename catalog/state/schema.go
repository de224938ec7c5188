package state

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/walle-log/walle/engine"
)

// Schema is the columns that were declared for a stream. A stream of bytes has none: its *Schema is nil, which all
// methods accept. A Schema is never changed in place. Columns keep their place, type and default for ever.
//
// Backups store it as JSON, so the names of its fields are part of the backup format.
type Schema struct {
	Columns []Column
	Key     int `json:",omitempty"` // the position of the key column, from 1; 0 if there is no key
	// Version is the position of the column that counts each key's entries, from 1. Only a shared stream with a key
	// has one. Its fields have eight bytes, big endian.
	Version int `json:",omitempty"`
	// Unique is the constraint on the key. With one, each key has only version 1. It needs a Version column.
	Unique Uniqueness `json:",omitempty"`
}

// Uniqueness is how a key was declared unique, in the words of SQL. The two constraints differ only in the catalogs.
type Uniqueness string

const (
	NotUnique  Uniqueness = ""
	Unique     Uniqueness = "UNIQUE"
	PrimaryKey Uniqueness = "PRIMARY KEY"
)

// uniquenesses are in the order of their numbers in the format.
var uniquenesses = []Uniqueness{NotUnique, Unique, PrimaryKey}

// Column is a declared column. The catalog does not interpret types or values.
type Column struct {
	Name        string
	Type        uint32 // PostgreSQL's OID
	Typmod      int32  // -1 if the type has no modifier
	NotNull     bool   `json:",omitempty"`
	Default     []byte // as a row stores it; nil is null
	DefaultText string `json:",omitempty"` // the default as SQL
	// Tag is 0 unless the column was added later. Then rows carry it beside the value: see TagOf.
	Tag uint32 `json:",omitempty"`
}

// Limits of a Schema.
const (
	ColumnsMax  = 1600    // as in PostgreSQL
	KeyMax      = 2704    // bytes of a key's value, as in PostgreSQL's indexes
	DefaultsMax = 1 << 20 // bytes of all defaults together, as values and as text
)

// VersionColumn is the name of the column at Schema.Version.
const VersionColumn = "version"

// reservedColumns are the columns that every stream has, and PostgreSQL's system columns.
var reservedColumns = []string{"entry_id", "term", "appended_at", "tableoid", "xmin", "xmax", "cmin", "cmax", "ctid"}

// KeyIndex returns the index of the key in Columns; ok is false if there is no key.
func (s *Schema) KeyIndex() (n int, ok bool) {
	if s == nil || s.Key == 0 {
		return 0, false
	}
	return s.Key - 1, true
}

// VersionIndex returns the index of the version in Columns; ok is false if there is none.
func (s *Schema) VersionIndex() (n int, ok bool) {
	if s == nil || s.Version == 0 {
		return 0, false
	}
	return s.Version - 1, true
}

// IsUnique reports whether the stream has at most one entry for each key.
func (s *Schema) IsUnique() bool { return s != nil && s.Unique != NotUnique }

// Index returns the index of a column, or -1.
func (s *Schema) Index(name string) int {
	if s == nil {
		return -1
	}
	return slices.IndexFunc(s.Columns, func(c Column) bool { return c.Name == name })
}

// Equal reports whether two schemas have the same columns and key.
func (s *Schema) Equal(o *Schema) bool {
	sameName := func(a, b Column) bool { return a.Name == b.Name }
	return s == o || s.Extends(o) && slices.EqualFunc(s.Columns, o.Columns, sameName)
}

// Extends reports whether s may have come from old by adding and renaming columns. Then each of them reads the rows of
// the other correctly.
func (s *Schema) Extends(old *Schema) bool {
	if s == nil || old == nil {
		return s == old
	}
	return s.Key == old.Key && s.Version == old.Version && s.Unique == old.Unique && len(s.Columns) >= len(old.Columns) &&
		slices.EqualFunc(s.Columns[:len(old.Columns)], old.Columns, storedAlike)
}

func storedAlike(a, b Column) bool {
	return a.Type == b.Type && a.Typmod == b.Typmod && a.NotNull == b.NotNull && a.Tag == b.Tag &&
		bytes.Equal(a.Default, b.Default) && (a.Default == nil) == (b.Default == nil)
}

// ColumnError is the cause of an error about the columns of a stream.
type ColumnError struct {
	Problem ColumnProblem
	Column  string // "" if the problem is not of one column
}

// ColumnProblem says what is wrong in a ColumnError.
type ColumnProblem string

const (
	ColumnExists     ColumnProblem = "already exists"
	ColumnMissing    ColumnProblem = "does not exist"
	ColumnReserved   ColumnProblem = "has the name of a system column"
	ColumnFormer     ColumnProblem = "has a former name of another column"
	ColumnsTooMany   ColumnProblem = "The stream would have too many columns."
	DefaultsTooLarge ColumnProblem = "The defaults of the columns are too large."
	ColumnsNone      ColumnProblem = "The stream has no declared columns."
)

func (e *ColumnError) Error() string {
	if e.Column == "" {
		return string(e.Problem)
	}
	return fmt.Sprintf("Column %q %s.", e.Column, e.Problem)
}

func columnError(problem ColumnProblem, column string) error {
	cause := &ColumnError{Problem: problem, Column: column}
	return &engine.Error{Op: "check", Kind: engine.KindInvalid, Detail: cause.Error(), Err: cause}
}

// Check returns an error unless a stream can have s.
func (s *Schema) Check() error {
	switch {
	case s == nil:
		return nil
	case len(s.Columns) == 0:
		return columnError(ColumnsNone, "")
	case len(s.Columns) > ColumnsMax:
		return columnError(ColumnsTooMany, "")
	case s.Key < 0 || s.Key > len(s.Columns) || s.Key > 0 && s.Columns[s.Key-1].Tag != 0:
		return Invalid("The key is not one of the columns that the stream was created with.", "")
	case s.Version < 0 || s.Version > len(s.Columns),
		s.Version > 0 && (s.Version == s.Key || s.Columns[s.Version-1].Tag != 0):
		return Invalid("The version is not a column of its own that the stream was created with.", "")
	case !slices.Contains(uniquenesses, s.Unique), s.IsUnique() && s.Version == 0:
		return Invalid("Only the key of a shared stream can be UNIQUE or a PRIMARY KEY.", "")
	}
	seen, defaults := make(map[string]bool), 0
	for _, c := range s.Columns {
		switch {
		case c.Name == "" || len(c.Name) > NameMax || !utf8.ValidString(c.Name) || slices.Contains([]byte(c.Name), 0):
			return Invalid(fmt.Sprintf("The name %q is not valid for a column.", c.Name), "")
		case slices.Contains(reservedColumns, c.Name):
			return columnError(ColumnReserved, c.Name)
		case seen[c.Name]:
			return columnError(ColumnExists, c.Name)
		}
		seen[c.Name] = true
		defaults += len(c.Default) + len(c.DefaultText)
	}
	if defaults > DefaultsMax {
		return columnError(DefaultsTooLarge, "")
	}
	return nil
}
