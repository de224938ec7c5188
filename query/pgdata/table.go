package pgdata

import (
	"embed"
	"iter"
	"strings"
)

//go:embed tables
var tables embed.FS

// Null stands for a null in a field of a table.
const Null = `\N`

// TableRow is a row of a table of pg_catalog. Its fields have the columns' text form, or are Null.
type TableRow struct {
	columns map[string]int
	Fields  []string
}

// TableNames lists the tables of pg_catalog that describe built-in objects.
func TableNames() []string {
	files, err := tables.ReadDir("tables")
	if err != nil {
		panic(err)
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = strings.TrimSuffix(f.Name(), ".tsv")
	}
	return names
}

// Table lists the rows of one of the tables in TableNames, as they are in a new database.
func Table(name string) iter.Seq[TableRow] {
	data, err := tables.ReadFile("tables/" + name + ".tsv")
	if err != nil {
		panic(err)
	}
	return func(yield func(TableRow) bool) {
		var columns map[string]int
		for r := range rows(string(data)) {
			if columns == nil {
				columns = map[string]int{}
				for i, name := range r {
					columns[name] = i
				}
				continue
			}
			if !yield(TableRow{columns, r}) {
				return
			}
		}
	}
}

// text returns a field, or "" for null.
func (r TableRow) text(column string) string {
	i, ok := r.columns[column]
	if !ok {
		panic("pgdata: no column " + column)
	}
	if r.Fields[i] == Null {
		return ""
	}
	return r.Fields[i]
}

func (r TableRow) int(column string) int    { return number(r.text(column), 10) }
func (r TableRow) oid(column string) uint32 { return uint32(r.int(column)) }
func (r TableRow) bool(column string) bool  { return r.text(column) == "t" }
func (r TableRow) char(column string) byte  { return r.text(column)[0] }

// list splits a vector, or an array of names or numbers. The only quoted element in these arrays is the empty name.
func (r TableRow) list(column string) []string {
	s := r.text(column)
	if s == "" || s == "{}" {
		return nil
	}
	if array, ok := strings.CutPrefix(s, "{"); ok {
		return strings.Split(strings.ReplaceAll(strings.TrimSuffix(array, "}"), `""`, ""), ",")
	}
	return strings.Fields(s)
}

func (r TableRow) oids(column string) []uint32 {
	var list []uint32
	for _, f := range r.list(column) {
		list = append(list, uint32(number(f, 10)))
	}
	return list
}

// exprs splits a list of expressions, as PostgreSQL prints it. None of them has a comma.
func (r TableRow) exprs(column string) []string {
	if s := r.text(column); s != "" {
		return strings.Split(s, ", ")
	}
	return nil
}
