package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"
)

// exportFormat is a kind of file. Its functions append a line to a buffer.
type exportFormat struct {
	contentType string
	header      func(out []byte, columns []column) []byte // may be nil
	row         func(out []byte, columns []column, row [][]byte) []byte
}

func exportFormats() map[string]exportFormat {
	return map[string]exportFormat{
		"csv":   {"text/csv; charset=utf-8", appendCSVHeader, appendCSV},
		"jsonl": {"application/jsonl; charset=utf-8", nil, appendJSON},
	}
}

// exportChunk is how much is sent at once. An error within the first chunk can still be shown on a page.
const exportChunk = 64 << 10

// download is a response that is a file.
type download struct {
	w       http.ResponseWriter
	name    string
	format  exportFormat
	pending []byte
	begun   bool
}

func (d *download) flush() error {
	if !d.begun {
		d.begun = true
		d.w.Header().Set("Content-Type", d.format.contentType)
		d.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.name}))
	}
	_, err := d.w.Write(d.pending)
	d.pending = d.pending[:0]
	return err
}

// serveExport sends all entries of a search, whole. It has no timeout: the user can cancel the download.
func (c *Console) serveExport(w http.ResponseWriter, r *http.Request) {
	d := &download{w: w}
	q, err := paramsOf(r)
	if err == nil {
		err = c.export(r.Context(), d, q)
	}
	switch {
	case err == nil:
	case d.begun:
		panic(http.ErrAbortHandler) // the browser must not take a part for the whole
	default:
		c.render(w, http.StatusBadRequest, "export-failed", problemOf(err))
	}
}

func (c *Console) export(ctx context.Context, d *download, q params) error {
	format, ok := exportFormats()[q.Get("format")]
	if !ok {
		return fmt.Errorf("format %q is neither csv nor jsonl", q.Get("format"))
	}
	d.format, d.name = format, fileName(q.Get("stream"))+"."+q.Get("format")
	limit := q.Get("limit")
	if _, err := strconv.ParseUint(limit, 10, 63); limit == "" {
		limit = "ALL"
	} else if err != nil {
		return fmt.Errorf("limit %q is not a number of entries", limit)
	}

	opening, cancel := context.WithTimeout(ctx, panelTimeout)
	defer cancel()
	s, err := c.pool.open(opening)
	if err != nil {
		return err
	}
	defer s.release()
	t, err := openTable(opening, s, q)
	if err != nil {
		return err
	}
	wanted, err := t.searchOf(opening, q)
	if err != nil {
		return err
	}
	return t.send(ctx, d, wanted, limit)
}

func (t *table) send(ctx context.Context, d *download, s search, limit string) error {
	if d.format.header != nil {
		d.pending = d.format.header(d.pending, t.columns)
	}
	var names []string
	for _, c := range t.columns {
		names = append(names, identifier(c.Name))
	}
	err := t.session.eachRow(ctx, t.query(strings.Join(names, ", "), s)+" LIMIT "+limit, func(row [][]byte) error {
		if len(row) != len(t.columns) {
			return errNoCondition
		}
		if d.pending = d.format.row(d.pending, t.columns, row); len(d.pending) < exportChunk {
			return nil
		}
		return d.flush()
	})
	if err != nil {
		return err
	}
	return d.flush()
}

func fileName(stream string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' {
			return r
		}
		return '_'
	}, stream)
}

// exported returns the text of a value. A bytea is its bytes if they are text that cannot be mistaken for the
// alternative, which is PostgreSQL's \x and hexadecimal digits.
func exported(c column, sent []byte) []byte {
	if c.OID != pgtype.ByteaOID {
		return sent
	}
	data := decoded(c, sent)
	binary := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) }
	if !utf8.Valid(data) || bytes.ContainsFunc(data, binary) || bytes.HasPrefix(data, []byte(`\x`)) {
		return sent
	}
	return data
}

// isNumber is false for NaN and the infinities.
func isNumber(c column, sent []byte) bool {
	return c.Numeric() && len(bytes.Trim(sent, "0123456789+-.e")) == 0 && json.Valid(sent)
}

func appendCSVHeader(out []byte, columns []column) []byte {
	for _, c := range columns {
		out = append(appendCSVText(out, []byte(c.Name)), ',')
	}
	return append(out[:len(out)-1], "\r\n"...)
}

func appendCSV(out []byte, columns []column, row [][]byte) []byte {
	for i, c := range columns {
		if row[i] == nil || isNumber(c, row[i]) {
			out = append(out, row[i]...)
		} else {
			out = appendCSVText(out, exported(c, row[i]))
		}
		out = append(out, ',')
	}
	return append(out[:len(out)-1], "\r\n"...)
}

// appendCSVText puts an apostrophe before a text that a spreadsheet would take for a formula. Unlike encoding/csv it
// quotes every text, which tells an empty one from null.
func appendCSVText(out, text []byte) []byte {
	out = append(out, '"')
	visible := bytes.TrimLeftFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) })
	if first, _ := utf8.DecodeRune(visible); strings.ContainsRune("=+-@＝＋－＠", first) {
		out = append(out, '\'')
	}
	out = append(out, bytes.ReplaceAll(text, []byte(`"`), []byte(`""`))...)
	return append(out, '"')
}

func appendJSON(out []byte, columns []column, row [][]byte) []byte {
	out = append(out, '{')
	for i, c := range columns {
		out = append(appendMarshaled(out, c.Name), ':')
		switch {
		case row[i] == nil:
			out = append(out, "null"...)
		case isNumber(c, row[i]):
			out = append(out, row[i]...)
		case c.OID == pgtype.BoolOID:
			out = strconv.AppendBool(out, string(row[i]) == "t")
		case (c.OID == pgtype.JSONOID || c.OID == pgtype.JSONBOID) && json.Valid(row[i]):
			out = appendMarshaled(out, json.RawMessage(row[i]))
		default:
			out = appendMarshaled(out, string(exported(c, row[i])))
		}
		out = append(out, ',')
	}
	return append(out[:len(out)-1], "}\n"...)
}

// appendMarshaled appends a string or valid JSON, on one line and with <, > and & escaped.
func appendMarshaled[T string | json.RawMessage](out []byte, v T) []byte {
	text, _ := json.Marshal(v) // it cannot fail for these
	return append(out, text...)
}
