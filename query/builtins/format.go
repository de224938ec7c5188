package builtins

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// formatText is format(): %s, %I and %L with positions and widths.
func formatText(c *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	f := formatter{call: c, args: v, next: 1, out: datum.TextBuilder{Codec: c.Codec}}
	rest := v[0].Str()
	for {
		at := strings.IndexByte(rest, '%')
		if at < 0 {
			f.out.Add(rest)
			return f.out.Value()
		}
		f.out.Add(rest[:at])
		var err error
		if rest, err = f.specifier(rest[at+1:]); err != nil {
			return Value{}, err
		}
		if err := f.out.Err(); err != nil {
			return Value{}, err
		}
	}
}

type formatter struct {
	call *Call
	args []Value
	next int
	out  datum.TextBuilder
}

func unterminatedFormat() error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "unterminated format() type specifier").WithHint("For a single \"%%\" use \"%%%%\".")
}

// digits reads a number; ok is false if there is none.
func (f *formatter) digits(s string) (n int, rest string, ok bool, err error) {
	i := 0
	for i < len(s) && s[i] >= '0' && s[i] <= '9' {
		if n = n*10 + int(s[i]-'0'); n > 1<<31-1 {
			return 0, "", false, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "number is out of range")
		}
		i++
	}
	if i == len(s) && i > 0 {
		return 0, "", false, unterminatedFormat()
	}
	return n, s[i:], i > 0, nil
}

// specifier reads what follows a percent sign.
func (f *formatter) specifier(s string) (rest string, err error) {
	if s == "" {
		return "", unterminatedFormat()
	}
	if s[0] == '%' {
		f.out.Add("%")
		return s[1:], nil
	}
	position, width, left := -1, 0, false
	n, after, ok, err := f.digits(s)
	switch {
	case err != nil:
		return "", err
	case ok && after[0] == '$':
		if n == 0 {
			return "", pgerror.Newf(pgerrcode.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
		}
		position, s = n, after[1:]
	}
	for strings.HasPrefix(s, "-") {
		left, s = true, s[1:]
	}
	if width, s, err = f.width(s); err != nil {
		return "", err
	}
	if s == "" {
		return "", unterminatedFormat()
	}
	if strings.IndexByte("sIL", s[0]) < 0 {
		_, size := utf8.DecodeRuneInString(s)
		return "", pgerror.Newf(pgerrcode.InvalidParameterValue, "unrecognized format() type specifier \"%s\"", s[:size]).WithHint("For a single \"%%\" use \"%%%%\".")
	}
	i, err := f.argument(position)
	if err != nil {
		return "", err
	}
	if width < -math.MaxInt32 {
		return "", pgerror.Newf(pgerrcode.NumericValueOutOfRange, "number is out of range")
	}
	if width < 0 {
		left, width = true, -width
	}
	return s[1:], f.write(s[0], i, width, left)
}

// width reads a width: a number, * or *n$.
func (f *formatter) width(s string) (int, string, error) {
	if !strings.HasPrefix(s, "*") {
		n, rest, _, err := f.digits(s)
		return n, rest, err
	}
	position := -1
	n, after, ok, err := f.digits(s[1:])
	if err != nil {
		return 0, "", err
	}
	rest := s[1:]
	if ok {
		if after[0] != '$' {
			return 0, "", pgerror.Newf(pgerrcode.InvalidParameterValue, "width argument position must be ended by \"$\"")
		}
		if n == 0 {
			return 0, "", pgerror.Newf(pgerrcode.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
		}
		position, rest = n, after[1:]
	}
	i, err := f.argument(position)
	if err != nil || f.args[i].IsNull() {
		return 0, rest, err
	}
	w, err := datum.ParseInt(datum.Int4OID, f.text(i))
	return int(w.Int()), rest, err
}

// argument returns the index of the argument that a format specifier refers to. If the specifier gives no position,
// that is the next argument.
func (f *formatter) argument(position int) (int, error) {
	if position < 0 {
		position = f.next
	}
	f.next = position + 1
	if position >= len(f.args) {
		return 0, pgerror.Newf(pgerrcode.InvalidParameterValue, "too few arguments for format()")
	}
	return position, nil
}

func (f *formatter) text(i int) string {
	return f.call.Codec.Text(f.call.Types[i], f.args[i])
}

func (f *formatter) write(kind byte, i, width int, left bool) error {
	s := ""
	switch null := f.args[i].IsNull(); {
	case null && kind == 'I':
		return pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "null values cannot be formatted as an SQL identifier")
	case null && kind == 'L':
		s = "NULL"
	case null:
	case kind == 'I':
		s = datum.QuoteIdent(f.text(i))
	case kind == 'L':
		s = quoteLiteralText(f.text(i))
	default:
		s = f.text(i)
	}
	if width > datum.MaxText {
		return datum.ErrTooLong()
	}
	fill := width - utf8.RuneCountInString(s)
	f.out.Grow(len(s) + max(fill, 0))
	if left {
		f.out.Add(s)
		f.out.Repeat(" ", fill)
	} else {
		f.out.Repeat(" ", fill)
		f.out.Add(s)
	}
	return nil
}
