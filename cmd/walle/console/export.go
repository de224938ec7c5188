package console

import (
	"context"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"unicode"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/internal/row"
)

// exportFormat is a kind of file. Its functions append a line to a buffer.
type exportFormat struct {
	contentType string
	header      func(row.Row, []byte) []byte // may be nil
	entry       func(row.Row, []byte) []byte
}

func exportFormats() map[string]exportFormat {
	return map[string]exportFormat{
		"csv":   {"text/csv; charset=utf-8", row.Row.AppendCSVHeader, row.Row.AppendCSV},
		"jsonl": {"application/jsonl; charset=utf-8", nil, row.Row.AppendEntry},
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

// serveExport sends all entries of a search, without cutting any value. It has no timeout, since the user can cancel
// the download.
func (c *Console) serveExport(w http.ResponseWriter, r *http.Request) {
	d := &download{w: w}
	q, err := paramsOf(r)
	if err == nil {
		err = c.export(r.Context(), d, q)
	}
	switch {
	case err == nil:
	case d.begun:
		panic(http.ErrAbortHandler) // abort, so that the browser does not mistake a partial file for a complete one
	default:
		c.render(w, http.StatusBadRequest, "export-failed", panelView{Problem: problemOf(err), Query: q})
	}
}

func (c *Console) export(ctx context.Context, d *download, q params) error {
	format, ok := exportFormats()[q.Get("format")]
	if !ok {
		return fmt.Errorf("format %q is neither csv nor jsonl", q.Get("format"))
	}
	d.format = format
	limit := q.Get("limit")
	if _, err := strconv.ParseUint(limit, 10, 63); limit == "" {
		limit = "ALL"
	} else if err != nil {
		return fmt.Errorf("limit %q is not a number of entries", limit)
	}

	opening, cancel := context.WithTimeout(ctx, panelTimeout)
	defer cancel()
	var t *table
	var wanted search
	s, err := c.pool.read(opening, func(s *session) (err error) {
		if t, err = openTable(opening, s, q); err == nil {
			wanted, err = t.searchOf(opening, q)
		}
		return err
	})
	if s == nil {
		return err
	}
	defer s.release()
	if err != nil {
		return s.explain(err, panelTimeout, q)
	}
	d.name = fileName(q.Get("stream"))
	if t.local { // the file may lack entries, and only its name can say so
		d.name += ".partial-" + fileName(s.Node)
	}
	d.name += "." + q.Get("format")
	return t.send(ctx, d, wanted, limit)
}

func (t *table) send(ctx context.Context, d *download, s search, limit string) error {
	var names []string
	entry := row.Row{Types: pgtype.NewMap()}
	for _, c := range t.columns {
		names = append(names, identifier(c.Name))
		entry.Fields = append(entry.Fields, pgconn.FieldDescription{Name: c.Name, DataTypeOID: c.OID})
	}
	if d.format.header != nil {
		d.pending = d.format.header(entry, d.pending)
	}
	err := t.session.eachRow(ctx, t.query(strings.Join(names, ", "), s)+" LIMIT "+limit, func(values [][]byte) error {
		entry.Values = values
		if d.pending = d.format.entry(entry, d.pending); len(d.pending) < exportChunk {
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
