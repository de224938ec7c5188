package copying

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// A file may not match the options of COPY: it may use another delimiter, or start with an unexpected header line. If
// the mismatch causes an error, the error's hint points it out. If the lines can be read anyway, the client gets a
// warning.

// copyFormLines is how many lines are compared with the names of the columns.
const copyFormLines = 10

// delimiter is a character that may separate columns. It is described both in words and as an option of COPY.
type delimiter struct {
	char         byte
	name, option string
}

var delimiters = []delimiter{
	{';', "semicolons", "DELIMITER ';'"},
	{'\t', "tabs", `DELIMITER E'\t'`},
	{'|', "bars", "DELIMITER '|'"},
	{',', "commas", "FORMAT csv, DELIMITER ','"},
}

// foreignDelimiter guesses the real delimiter of a line that does not contain the configured one.
func foreignDelimiter(o *copyformat.Options, line []byte) (delimiter, bool) {
	if bytes.IndexByte(line, o.Delimiter) < 0 {
		for _, d := range delimiters {
			if bytes.IndexByte(line, d.char) >= 0 {
				return d, true
			}
		}
	}
	return delimiter{}, false
}

// hintForm adds a hint to a row's error if the file's format may not match the options.
func (in *copyIn) hintForm(err error) error {
	told, ok := errors.AsType[*pgerror.Error](err)
	typed := in.place.Column == "entry_id" || in.place.Column != "" && in.plan.desc.Schema != nil
	if !ok || in.place.Text == nil || told.Code != pgerrcode.BadCopyFileFormat && !typed {
		return err
	}
	hinted := *told
	if d, ok := foreignDelimiter(&in.plan.options, in.place.Text); ok && (!typed || len(in.columns) > 1) {
		return hinted.WithHint("If %s separate the columns, add %s.", d.name, d.option)
	}
	switch names := typed && strings.EqualFold(string(in.place.Value), in.place.Column); {
	case names && in.plan.options.Header:
		return hinted.WithHint("HEADER passes over the first line only. Remove the lines above the names of the columns.")
	case names, in.place.Line == 1 && in.place.Column == "entry_id":
		return hinted.WithHint("If this line names the columns, add HEADER.")
	}
	return err
}

// warnForm warns if one of the first lines was accepted, but was probably meant differently, for example as a header.
// The parameter fields is nil for a line that was read as the header.
func (in *copyIn) warnForm(fields [][]byte) {
	if in.plan.options.Format.Undelimited() != "" || in.place.Text == nil {
		return
	}
	if in.namesColumns(fields) {
		what := "column"
		if len(fields) > 1 {
			what = "columns"
		}
		in.warn(fmt.Sprintf("line %d of the input names the %s, and is appended as an entry", in.place.Line, what),
			"HEADER passes over the first line, and no other.")
	}
	if d, ok := foreignDelimiter(&in.plan.options, in.place.Text); ok && len(fields) == 0 && len(in.columns) == 1 {
		in.warn(fmt.Sprintf("%s do not separate the columns of the input", d.name), "If they should, add "+d.option+".")
	}
}

// namesColumns reports whether a row consists of the names of the columns, and the columns' types will accept those
// names as values.
func (in *copyIn) namesColumns(fields [][]byte) bool {
	return slices.EqualFunc(fields, in.plan.given.Targets(), func(field []byte, t query.Target) bool {
		return strings.EqualFold(string(field), t.Name) && (t.Type == datum.ByteaOID || datum.Category(t.Type) == 'S')
	})
}

// warnHeaderOnly warns if the input consists only of a header, and that header does not name the columns. The file
// may be in UTF-16, because psql cuts each line off at its first zero byte.
func (in *copyIn) warnHeaderOnly() {
	header := string(in.place.Text)
	if !in.plan.options.Header || in.place.Line != 1 || strings.Contains(header, in.columns[0]) {
		return
	}
	in.warn(fmt.Sprintf("the input has a header, \"%.60s\", and no rows", header),
		"If the file has rows, it may be UTF-16. Convert it: iconv -f UTF-16LE -t UTF-8.")
}

// warnLineEnds warns the client if a COPY with the format "lines" has produced entries that probably hold several
// records, or no record.
func (in *copyIn) warnLineEnds(lines *copyformat.LinesReader) {
	if lines.Return > 0 {
		in.warn(fmt.Sprintf("line %d has a carriage return that ends no line, and stays in the entry", lines.Return),
			`If the lines of the file end in a carriage return alone, convert them: tr '\r' '\n'.`)
	}
	if lines.Blank > 0 {
		in.warn(fmt.Sprintf("line %d is empty, and becomes an entry that is not JSON", lines.Blank),
			"To leave empty lines out, pass the input through: grep .")
	}
}

func (in *copyIn) warn(message, hint string) {
	in.session.Out().Notice("WARNING", &pgerror.Error{Code: pgerrcode.Warning, Message: message, Hint: hint})
}

// noteMarker sends a notice if a COPY with the format "lines" has an input line that consists of \. alone. The client
// may have meant that line as the end of the data, but it becomes an entry.
func (in *copyIn) noteMarker(line int64) {
	if line > 0 {
		in.session.Out().Notice("NOTICE", &pgerror.Error{Code: pgerrcode.SuccessfulCompletion, Message: fmt.Sprintf(`line %d is "\." and an entry, as all lines are`, line),
			Hint: "Lines that are typed into psql end with Ctrl-D."})
	}
}
