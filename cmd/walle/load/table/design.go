package table

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// maxColumns is the most columns that a stream can have.
const maxColumns = 1600

// Designer chooses the columns of a new stream from all values of its files. A column gets a type other than text only
// if that type holds each value without loss.
type Designer struct {
	options  Options
	calendar calendar
	names    *names
	columns  []*sketch
	crowded  map[string]bool // the nameKeys of fields whose names differ only after the length limit of a column name
	commas   bool            // a file separates its fields by commas
	european bool            // a file separates its fields by semicolons, as is usual with decimal commas
	records  int             // so far
}

// sketch collects what the values of a new column have in common so far.
type sketch struct {
	field    string
	key      string    // the field's last name in JSON
	seenIn   int       // the number of the last record with the field
	typ      datum.OID // 0 before the first value. Numbers have type numeric here; Columns may narrow it to bigint
	possible Notations // the notations that fit all numbers so far
	inexact  Notations // the notations in which some number is not a bigint
	typed    bool      // some value has a type other than text
	reason   string    // why the type is text
	list     string    // the first number that may be a list, with its line
	noList   bool      // a separator shows that the values are numbers
	dotted   string    // the first number that may be a code such as 12.300.400, with its line
	commas   bool      // one of the numbers has a comma
	doubt    string    // another possible meaning of all values so far; see addDoubt
	values   int

	// PostgreSQL's COPY writes booleans and JSON as plain text. noBoolean and noJSON are set once a value is not such
	// a text.
	noBoolean, noJSON bool
	nested            bool // some value is a JSON object or array
}

// Choice is a column of a new stream.
type Choice struct {
	Column
	Remark string // a note on anything that may surprise the user
}

func NewDesigner(o Options) *Designer {
	return &Designer{options: o, calendar: newCalendar(nil), names: newNames(), crowded: make(map[string]bool)}
}

// Add reads a file. It calls yield with nil for each row, and stops if yield returns false.
func (d *Designer) Add(source Source, yield func([]byte) bool) error {
	f, err := open(source, d.options, nil, false)
	if err != nil {
		return err
	}
	if f.Format == Lines {
		f.header = []string{"line"}
	}
	d.commas = d.commas || f.Format == Delimited && f.Delimiter == ','
	d.european = d.european || f.Format == Delimited && f.Delimiter == ';'
	err = d.addRecord(f.headerRecord())
	for err == nil {
		var r record
		if r, err = f.next(); err == nil {
			err = d.addRecord(r)
		}
		if err == nil && !yield(nil) {
			err = ErrStopped
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func (d *Designer) addRecord(r record) error {
	d.records++
	for _, c := range r.cells {
		i, err := d.columnOf(c.name, r.line)
		if err != nil {
			return err
		}
		if err := c.read(datum.TextOID); err != nil {
			return cellError(r.line, c.name, err)
		}
		s := d.columns[i]
		if s.seenIn == d.records {
			return errSameColumn(r.line, s.field, c.name, d.names.all[i])
		}
		if c.json != nil {
			if s.key != "" && !strings.EqualFold(s.key, c.name) {
				return cellError(r.line, d.names.all[i], fmt.Errorf("two keys are named after it: %q and %q. "+
					"Create the stream yourself, with a column for each or one for both", s.key, c.name))
			}
			s.key = c.name
		}
		s.seenIn = d.records
		if !c.null && !isBlank(c.text) {
			d.addValue(s, c, r.line)
		}
	}
	return nil
}

// columnOf returns the index of a field's column, which it adds if there is none.
func (d *Designer) columnOf(field string, line int) (int, error) {
	i := d.names.find(field)
	if i >= 0 && field != d.columns[i].field && differsLate(field, d.columns[i].field) {
		d.crowded[nameKey(field)] = true
		d.names.rename(i, abridgedName(d.columns[i].field))
		i = noColumn
	}
	switch {
	case field == "":
		return 0, lineError(line, "a key is empty, so no column can be named after it")
	case i == severalColumns:
		return 0, cellError(line, field, errors.New("several columns have such a name. Create the stream yourself"))
	case i != noColumn:
		return i, nil
	case len(d.columns) == maxColumns:
		return 0, cellError(line, field, fmt.Errorf("a stream cannot have more than %d columns", maxColumns))
	case d.crowded[nameKey(field)]:
		d.names.add(abridgedName(field))
	default:
		d.names.add(columnName(field))
	}
	d.columns = append(d.columns,
		&sketch{field: strings.Clone(field), possible: cmp.Or(d.options.Decimal, numbers.all)})
	return len(d.columns) - 1, nil
}

// differsLate reports whether two fields map to the same column name only because that name is truncated.
func differsLate(a, b string) bool { return (isLong(a) || isLong(b)) && fullName(a) != fullName(b) }

func (d *Designer) addValue(s *sketch, c cell, line int) {
	t := d.typeOf(s, c)
	if d.options.Format == Lines { // lines are kept byte for byte
		s.noBoolean, s.noJSON = true, true
	}
	s.addSpelling(c)
	s.addDoubt(strings.TrimSpace(c.text), line)
	if t == datum.NumericOID {
		s.commas = s.commas || strings.Contains(c.text, ",")
		if s.dotted == "" && strings.Count(c.text, ".") > 1 {
			s.dotted = fmt.Sprintf("%s in line %d", shown(c.text), line)
		}
	}
	if text := strings.TrimSpace(c.text); t == datum.NumericOID && !s.noList && !allDigits(text) {
		if !listShape.MatchString(text) {
			s.noList = strings.ContainsAny(text, ".,")
		} else if s.list == "" {
			s.list = fmt.Sprintf("%s in line %d", shown(text), line)
		}
	}
	s.typed = s.typed || t != datum.TextOID
	if s.typ = commonType(s.typ, t); s.typ == datum.TextOID && s.reason == "" {
		s.reason = fmt.Sprintf("line %d has %s", line, shown(c.text))
	}
}

var (
	versionShape = regexp.MustCompile(`^\d{4}(\.(0|[1-9]\d?)){2}$`)
	slotShape    = regexp.MustCompile(` \d\d?:\d\d ?-\d\d:\d\d$`)
)

// addDoubt notes whether all values so far could just as well be versions, time slots or letters, rather than values
// of the detected type.
func (s *sketch) addDoubt(text string, line int) {
	s.values++
	if s.values > 1 && s.doubt == "" {
		return
	}
	var reading string
	switch {
	case text == "f":
		reading = "a letter"
	case versionShape.MatchString(text):
		reading = "a version"
	case slotShape.MatchString(text):
		reading = "a span of time"
	default:
		s.doubt = ""
		return
	}
	if s.values == 1 {
		s.doubt = fmt.Sprintf("%s in line %d may be %s", shown(text), line, reading)
	}
}

// addSpelling notes whether a field of a delimited file is a boolean or JSON. A single value cannot tell: "f" is as
// common beside "m" as beside "t".
func (s *sketch) addSpelling(c cell) {
	text := strings.TrimSpace(c.text)
	s.noBoolean = s.noBoolean || c.json != nil || text != "t" && text != "f"
	s.noJSON = s.noJSON || c.json != nil
	if !s.noJSON {
		_, err := datum.ParseJSON(c.text)
		s.noJSON, s.nested = err != nil, s.nested || text[0] == '{' || text[0] == '['
	}
}

// commonType returns a type that can hold the values of both given types. The first type may be 0.
func commonType(a, b datum.OID) datum.OID {
	either := func(t datum.OID) bool { return a == t || b == t }
	switch {
	case a == 0 || a == b:
		return b
	case either(datum.JSONOID):
		return datum.JSONOID
	case either(datum.JSONBOID):
		return datum.JSONBOID
	case either(datum.DateOID) && either(datum.TimestampOID):
		return datum.TimestampOID
	}
	return datum.TextOID
}

var uuidShape = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// typeOf returns the narrowest type for a value. A string of JSON is never a number or a boolean.
func (d *Designer) typeOf(s *sketch, c cell) datum.OID {
	text := strings.TrimSpace(c.text)
	switch {
	case c.json == nil || c.json.JSON == "true" || c.json.JSON == "false":
		if strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
			return datum.BoolOID
		}
		if r := readNumber(text); r.valid() != 0 && !isIdentifier(text) && s.addNumber(r) {
			return datum.NumericOID
		}
	case c.json.IsNumber():
		if s.addNumber(readings{text, text}) {
			return datum.NumericOID
		}
	case !c.json.IsString():
		if _, err := datum.ParseJSON(text); err != nil {
			return datum.JSONOID
		}
		return datum.JSONBOID
	}
	if uuidShape.MatchString(text) {
		return datum.UUIDOID
	}
	return cmp.Or(d.calendar.dateType(text), datum.TextOID)
}

// codeShape matches leading zeros, a plus sign, groups that are set apart like those of a telephone number, a trailing
// separator as in "1.", and codes such as 12E34.
var codeShape = regexp.MustCompile(`^[-\x{2212}]?0\d|^\+|^\d+( \d+)+$|[.,]$|^\d+[eE]\d+$`)

// isIdentifier reports whether a text that parses as a number is really a code, which would lose information as a
// number.
func isIdentifier(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil || codeShape.MatchString(text)
}

// addNumber returns false if type numeric cannot hold the number.
func (s *sketch) addNumber(r readings) bool {
	for i, text := range r {
		if _, err := strconv.ParseInt(text, 10, 64); err == nil || text == "" {
			continue
		}
		if _, err := datum.ParseNumeric(text); err != nil {
			return false
		}
		s.inexact |= 1 << i
	}
	s.possible &= r.valid()
	return true
}

// mayBeLists reports whether the numbers of a column could just as well be comma-separated lists. A single comma is
// accepted as a decimal comma only in a file that has another delimiter and no decimal points.
func (d *Designer) mayBeLists(s *sketch) bool {
	return s.list != "" && !s.noList && d.options.Decimal == 0 &&
		(d.commas || s.possible&DecimalComma == 0 || slices.ContainsFunc(d.columns, hasPoints))
}

// mayBeCodes reports whether a column has values such as 12.300.400, although the point is the decimal separator.
func (d *Designer) mayBeCodes(s *sketch) bool {
	pointIsDecimal := d.options.Decimal == DecimalPoint || d.options.Decimal == 0 && slices.ContainsFunc(d.columns, hasPoints)
	return s.dotted != "" && !s.commas && pointIsDecimal
}

func hasPoints(s *sketch) bool {
	return s.typ == datum.NumericOID && s.noList && s.possible == DecimalPoint
}

func hasCommas(s *sketch) bool {
	return s.typ == datum.NumericOID && s.commas && s.possible == DecimalComma
}

// Columns returns the columns for the files so far. key names the key column, or is "". If versioned is set, the name
// version is reserved for the stream's own column.
func (d *Designer) Columns(key string, versioned bool) (columns []Choice, err error) {
	keyIndex := d.names.find(key)
	switch {
	case len(d.columns) == 0:
		return nil, errors.New("the input has no fields, so no stream can be created from it")
	case key != "" && keyIndex < 0:
		return nil, fmt.Errorf("--key: the input has no field %q, only %s", key, d.names)
	}
	for i, s := range d.columns {
		c := Choice{Column: Column{Name: d.names.all[i], Type: s.typ, Typmod: -1}}
		c.Key, c.NotNull = i == keyIndex, i == keyIndex
		if versioned && c.Name == "version" {
			c.Name += "_"
		}
		var remarks []string
		if !strings.EqualFold(s.field, c.Name) {
			remarks = append(remarks, "field "+shown(s.field))
		}
		switch {
		case s.typ == 0:
			c.Type, remarks = datum.TextOID, append(remarks, "no values")
		case s.doubt != "":
			c.Type, remarks = datum.TextOID, append(remarks, "text, because "+s.doubt)
		case !s.noBoolean && !c.Key:
			c.Type = datum.BoolOID
		case !s.noJSON && s.nested && !c.Key:
			c.Type = datum.JSONBOID
		case s.typ == datum.NumericOID && d.mayBeCodes(s):
			c.Type, remarks = datum.TextOID, append(remarks, "text, because "+s.dotted+" has several points")
		case s.typ == datum.NumericOID && d.mayBeLists(s):
			c.Type = datum.TextOID
			remarks = append(remarks, "text, because "+s.list+" may be a list. With --decimal it is a number")
		case s.typ == datum.NumericOID && s.possible != 0 && s.possible&s.inexact == 0:
			c.Type = datum.Int8OID
			if s.dotted != "" && d.options.Decimal == 0 && !d.european && !slices.ContainsFunc(d.columns, hasCommas) {
				return nil, fmt.Errorf("column %q: %s may be a code or a number. Add --decimal point to keep it as text, "+
					"or --decimal comma", c.Name, s.dotted)
			}
		case s.typ == datum.NumericOID && s.list != "" && !s.noList && s.possible == DecimalComma:
			remarks = append(remarks, s.list+" is read with a decimal comma")
		case s.typ == datum.TextOID && s.typed:
			remarks = append(remarks, "text, because "+s.reason)
		}
		c.Remark = strings.Join(remarks, "; ")
		columns = append(columns, c)
	}
	return columns, nil
}
