package slt

import (
	"slices"
	"strconv"
	"strings"
)

// This file handles the dialect of SQLite's sqllogictest scripts, whose names end in .test.

// IsSQLite reports whether Parse reads the file with this name in SQLite's dialect.
func IsSQLite(name string) bool { return strings.HasSuffix(name, ".test") }

// NeedsEmptyDatabase reports whether the script creates its tables without dropping them first.
func (s *Script) NeedsEmptyDatabase() bool { return IsSQLite(s.Name) }

// guardByEngine applies skipif or onlyif, which may name any database engine. WALLE counts as postgresql.
func (rec *Record) guardByEngine(word, rest string) {
	engine, _, _ := strings.Cut(rest, " ") // a comment may follow
	if (engine == "postgresql") == (word == "skipif") {
		rec.Skip = []string{"walle", "postgresql"}
	}
}

// judgeSQLite compares a result with a list of its values, one in each line, or with their hash.
func judgeSQLite(want Rows, res Result) (complaint string, actual []string) {
	got, err := cells(strings.Repeat("T", len(want.Types)), res)
	if err != nil {
		return err.Error(), nil
	}
	for i, row := range res.Rows {
		for j, v := range row {
			if v != nil && *v != "" {
				got[i][j] = sqliteCell(want.Types[j], *v)
			}
		}
	}
	got = got.sorted(want.Sort)
	actual = slices.Concat(got...)
	if slices.Equal(want.Lines, actual) || slices.Equal(want.Lines, []string{got.hash()}) {
		return "", actual
	}
	return "results differ\n" + diff(want.Lines, actual), actual
}

// sqliteCell converts a value to the declared kind of its column.
func sqliteCell(kind byte, v string) string {
	if number, isBool := map[string]string{"t": "1", "f": "0"}[v]; isBool && kind != 'T' {
		v = number
	}
	switch f, err := strconv.ParseFloat(v, 64); {
	case err == nil && kind == 'R':
		return strconv.FormatFloat(f, 'f', 3, 64)
	case err == nil && kind == 'I' && !integer.MatchString(v):
		return strconv.FormatInt(int64(f), 10)
	}
	printable := []byte(v)
	for i, c := range printable {
		if c < ' ' || c > '~' {
			printable[i] = '@'
		}
	}
	return string(printable)
}
