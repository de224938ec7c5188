package table

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Fields collects the names in the files of a load, for a stream that has generated columns. They decide which columns the
// load gives, and whether a JSON object is a row or the value of a column. Neither the order of the keys nor that of the
// lines matters.
type Fields struct {
	columns []Column
	options Options
	names   *names

	named   []bool // by column
	objects bool   // a file is JSON
	entries bool   // a line is an entry as walle tail --json prints it
	others  bool   // a line has a key without a column, or is no object
}

func NewFields(columns []Column, o Options) *Fields {
	f := &Fields{columns: columns, options: o, names: newNames(), named: make([]bool, len(columns))}
	for _, c := range columns {
		f.names.add(c.Name)
	}
	return f
}

// Add reads a file. It calls yield like Converter.Survey, and leaves bad lines to that.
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
		f.objects, f.entries, f.others = true, f.entries || object.System != nil, f.others || err != nil
		for _, m := range slices.Concat(object.System, object.Members) {
			f.others = !f.note(m.Name) || f.others
		}
	}
	return ErrStopped
}

// note reports whether a field has a column.
func (f *Fields) note(field string) bool {
	i := f.names.find(field)
	if i >= 0 {
		f.named[i] = true
	}
	return i != noColumn
}

// Choose returns the columns that the load gives, and how it reads JSON objects. Where they could be either rows or
// documents, it says what it has chosen.
func (f *Fields) Choose(say func(text string)) (given []Column, _ Objects) {
	var plain []Column
	var generated []string // that the files name
	for i, c := range f.columns {
		switch {
		case !c.Generated:
			given, plain = append(given, c), append(plain, c)
		case f.named[i]:
			given, generated = append(given, c), append(generated, c.Name)
		}
	}
	if !f.objects || len(plain) != 1 || !isJSON(plain[0].Type) {
		return given, AsRows
	}
	column := plain[0].Name
	if f.named[f.names.find(column)] || f.entries || !f.others || (f.options.IgnoreUnknown && generated != nil) {
		say(fmt.Sprintf("the objects are read as rows, with a key for each column. --format lines appends each line "+
			"whole to column %q", column))
		return given, AsRows
	}
	say(fmt.Sprintf("no object has the key %q, so each is appended whole to that column", column))
	if generated != nil {
		say(fmt.Sprintf("warning: these columns get new values, although objects have keys for them: %s",
			strings.Join(generated, ", ")))
	}
	return plain, AsDocuments
}
