package copying

import (
	"context"
	"fmt"
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// copyTo sends the rows of a query to the client, with one message for each row.
func (p *Plan) copyTo(ctx context.Context, client Client) (int64, error) {
	s := p.session
	out := &copyOut{session: s, client: client, plan: p, fields: p.source.Columns(),
		encoder: encode.NewRows(p.codec(), s.Node().Memory()), encoding: p.options.LineEncoding(s.Codec().Client)}
	out.writer = copyformat.Writer{Options: p.options, Columns: len(out.fields)}
	begin := sync.OnceValue(out.begin)
	n, err := statement.RepeatOvertaken(s, p.source.Prepared, func() (int64, error) {
		r, err := p.source.Run(ctx, nil)
		if err != nil {
			return 0, err
		}
		defer r.Rows.Close()
		if err := begin(); err != nil {
			return 0, err
		}
		return out.rows(ctx, r)
	})
	if err != nil {
		return 0, err
	}
	out.end()
	return n, nil
}

// copyOut writes rows in one of COPY's formats.
type copyOut struct {
	session  *session.Session
	client   Client
	plan     *Plan
	writer   copyformat.Writer // its options are used for all formats
	fields   []query.Field
	encoder  encode.Rows
	encoding *datum.Encoding // the encoding of lines; nil means UTF-8
	head     string          // the binary header, sent with the first row, where drivers expect it
	scratch  []byte
	written  int64 // the number of rows written, if the format is "lines"
}

// rows sends the rows of a result, and returns how many it has sent.
func (c *copyOut) rows(ctx context.Context, r *session.Result) (n int64, _ error) {
	s := c.session
	var steps turn.Counter
	for r.Rows.Next(ctx) {
		steps.Tick(ctx)
		row := r.Rows.Row()
		if err := s.Reserved().HoldRow(ctx, row); err != nil {
			return n, err
		}
		if err := c.row(ctx, row); err != nil {
			return n, err
		}
		n++
		s.Meter().AddRows(1)
		if err := c.client.Spill(); err != nil {
			return n, err
		}
		if s.Reserved().Held() {
			s.Reserved().Release()
			c.scratch = nil
		}
	}
	return n, r.Rows.Err()
}

// begin announces the rows, and sends the header of text and csv, if there is one.
func (c *copyOut) begin() error {
	width := len(c.fields)
	if c.writer.Format == copyformat.Lines {
		width = 1
	}
	c.client.BeginOut(Layout{Format: c.writer.Format, Columns: width})
	switch {
	case c.writer.Format == copyformat.Binary:
		c.head = copyformat.BinaryHeader
	case c.writer.Header:
		buf := c.client.NewData()
		start := len(buf)
		for i, f := range c.fields {
			buf = c.writer.Separate(buf, i)
			buf = c.writer.Append(buf, []byte(f.Name), false)
		}
		return c.endLine(buf, start)
	}
	return nil
}

// endLine completes and sends the line that begins at buf[start].
func (c *copyOut) endLine(buf []byte, start int) error {
	buf, err := c.encoding.EncodeFrom(append(buf, '\n'), start)
	if err != nil {
		return err
	}
	c.client.SendData(buf)
	return nil
}

func (c *copyOut) row(ctx context.Context, row []query.Value) (err error) {
	if c.writer.Format == copyformat.Lines {
		return c.rawLine(ctx, row)
	}
	buf := c.client.NewData()
	start := len(buf)
	if c.writer.Format == copyformat.Binary {
		if buf, err = c.encoder.AppendRow(ctx, append(buf, c.head...), c.fields, []int16{datum.BinaryFormat}, row); err != nil {
			return err
		}
		c.head = ""
		c.client.SendData(buf)
		return nil
	}
	for i, f := range c.fields {
		buf = c.writer.Separate(buf, i)
		if row[i].IsNull() {
			buf = append(buf, c.writer.Null...)
			continue
		}
		if c.scratch, err = c.encoder.AppendValue(ctx, c.scratch[:0], f.Type, datum.TextFormat, row[i]); err != nil {
			return err
		}
		buf = c.writer.Append(buf, c.scratch, c.writer.ForceAll || c.writer.ForceQuote[f.Name])
	}
	return c.endLine(buf, start)
}

// end sends the trailer, if the format has one, and ends the data.
func (c *copyOut) end() {
	if c.writer.Format == copyformat.Binary {
		c.client.SendData(append(append(c.client.NewData(), c.head...), copyformat.BinaryTrailer...))
	}
	c.client.EndOut()
}

// rawLine sends a row in the format "lines". It fails for a value that COPY FROM would not read back unchanged.
func (c *copyOut) rawLine(ctx context.Context, row []query.Value) (err error) {
	c.written++
	field, value := c.fields[c.plan.data], row[c.plan.data]
	if value.IsNull() {
		return pgerror.Newf(pgerrcode.BadCopyFileFormat, "%s is null, which no line stands for", c.rowName(row))
	}
	if field.Type == datum.ByteaOID {
		c.scratch = append(c.scratch[:0], value.Bytes()...)
	} else if c.scratch, err = c.encoder.AppendValue(ctx, c.scratch[:0], field.Type, datum.TextFormat, value); err != nil {
		return err
	}
	if fault := copyformat.LineFault(c.scratch); fault != "" {
		return &pgerror.Error{Code: pgerrcode.BadCopyFileFormat, Message: c.rowName(row) + " " + fault, Hint: "Use another format."}
	}
	c.client.SendData(copyformat.AppendLine(c.client.NewData(), c.scratch, c.written == 1))
	return nil
}

// rowName returns the name by which errors refer to a row.
func (c *copyOut) rowName(row []query.Value) string {
	if c.plan.id >= 0 {
		return fmt.Sprintf("entry %d", row[c.plan.id].Int())
	}
	return fmt.Sprintf("row %d", c.written)
}
