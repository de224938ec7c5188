package table

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/walle-log/walle/cmd/walle/internal/row"
)

// Fields collects the field names in the files of a load, for a stream that has generated columns. The names decide
// which columns the load supplies, and whether a JSON object is a row or the value of a single column. The order of
// the keys and of the lines does not matter.
type Fields struct {
	columns []Column
	options Options
	names   *names

	document int // the only column that is not generated, if that is JSON; else noColumn

	named   []bool // by column
	objects bool   // a file is JSON
	arrays  bool   // a file is JSON, but not JSON Lines
	rows    bool   // a line is surely a row: see noteObject
	others  bool   // a line has a key without a column, or is no object
	foreign bool   // a line has only keys without a column
}

func NewFields(columns []Column, o Options) *Fields {
	f := &Fields{columns: columns, options: o, names: newNames(), named: make([]bool, len(columns))}
	var plain []int
	for i, c := range columns {
		f.names.add(c.Name)
		if !c.Generated {
			plain = append(plain, i)
		}
	}
	f.document = noColumn
	if len(plain) == 1 && isJSON(columns[plain[0]].Type) {
		f.document = plain[0]
	}
	return f
}

// Add reads a file. It calls yield like Converter.Survey, and leaves it to Survey to report bad lines.
func (f *Fields) Add(source Source, yield func([]byte) bool) error {
	file, err := open(source, f.options, f.names, false)
	if err != nil {
		return err
	}
	if file.Format != JSONLines {
		for _, name := range file.header {
			f.note(name)
		}
		return nil
	}
	for yield(nil) {
		l, err := file.takeLine()
		switch {
		case err == io.EOF, err != nil && file.elements != nil: // an array that holds no rows may still be a document
			return nil
		case err != nil:
			return err
		case isBlank(l.text):
			continue
		}
		object, err := file.parseObject(l.text)
		f.objects, f.arrays, f.others = true, f.arrays || file.elements != nil, f.others || err != nil
		f.noteObject(object)
	}
	return ErrStopped
}

// note records that a field occurs, and returns the result of names.find for it.
func (f *Fields) note(field string) int {
	i := f.names.find(field)
	if i >= 0 {
		f.named[i] = true
	}
	return i
}

// noteObject notes whether a JSON object looks like a row. An exported entry is a row. An object with a key for the
// JSON column is also a row, unless it has other keys and all of those are unknown. That exception exists because many
// documents have a member such as "data".
func (f *Fields) noteObject(o row.Object) {
	known, unknown, hasDocument := 0, 0, false
	for _, m := range slices.Concat(o.System, o.Members) {
		if i := f.note(m.Name); i == noColumn {
			unknown++
		} else {
			known, hasDocument = known+1, hasDocument || i == f.document
		}
	}
	f.rows = f.rows || o.System != nil || (hasDocument && (unknown == 0 || known > 1))
	f.others = f.others || unknown > 0
	f.foreign = f.foreign || (unknown > 0 && known == 0)
}

// Choose returns the columns that the load supplies, and how it reads JSON objects. If the objects could be either
// rows or documents, it tells the user which it has chosen.
func (f *Fields) Choose(say func(text string)) (given []Column, _ Objects, _ error) {
	var named []string
	for i, c := range f.columns {
		if f.named[i] {
			named = append(named, c.Name)
		}
		if f.named[i] || !c.Generated {
			given = append(given, c)
		}
	}
	if !f.objects || f.document == noColumn {
		return given, AsRows, nil
	}
	column := f.columns[f.document]
	whole := fmt.Sprintf("--format lines appends each line whole to column %q", column.Name)
	if f.arrays {
		whole += ", and jq -c '.[]' makes lines of an array"
	}
	switch ignores := f.options.IgnoreUnknown && named != nil; {
	case ignores && f.foreign && !f.rows:
		return nil, 0, fmt.Errorf("some objects have no key of a column, so --ignore-unknown would leave nothing of them. %s", whole)
	case ignores, f.rows, !f.others:
		say("the objects are read as rows, with a key for each column. " + whole)
		return given, AsRows, nil
	}
	if named != nil {
		return nil, 0, fmt.Errorf("the objects may be rows or documents, since only these keys name columns: %s. "+
			"--ignore-unknown reads rows, and leaves all other keys out; %s", strings.Join(named, ", "), whole)
	}
	say(fmt.Sprintf("each document is appended whole to column %q", column.Name))
	return []Column{column}, AsDocuments, nil
}
