package copying

import (
	"context"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/rowcodec"
)

// columnsIn encodes the rows of a COPY FROM as entries, for a stream with declared columns.
type columnsIn struct {
	*copyIn
	given  *insert.Columns
	inputs []*datum.ColumnInput // one for each field
	values []query.Value
	room   memory.Room
	isText bool // the COPY has the format "lines", and each line is the text form of a value

	waiting insert.UnnumberedRows
	lines   []int64 // the input line numbers of the waiting rows
}

func newColumnsIn(in *copyIn) *columnsIn {
	given, format := in.plan.given, int16(in.plan.options.Format.Code())
	c := &columnsIn{copyIn: in, given: given, values: make([]query.Value, len(given.Targets()))}
	c.room = memory.Room{Node: in.session.Node().Memory(), Account: in.session.Account()}
	codec := *in.codec
	if in.plan.options.Format == copyformat.Lines && given.Targets()[0].Type != datum.ByteaOID {
		c.isText, format, codec.Client = true, datum.TextFormat, nil
	}
	for _, t := range given.Targets() {
		c.inputs = append(c.inputs, codec.NewColumnInput(t.Type, t.Typmod, format))
	}
	return c
}

// row is copyIn.row for a stream with declared columns.
func (c *columnsIn) row(ctx context.Context, fields [][]byte) error {
	if err := c.read(fields); err != nil {
		return err
	}
	if len(fields) < len(c.columns) {
		return errMissingData(c.columns[len(fields)])
	}
	if id := c.given.ID(); id >= 0 && c.values[id].IsNull() {
		return rowcodec.NullError(c.plan.desc.Name, "entry_id")
	}
	if !c.given.NeedsNumbers() {
		return c.addValues(ctx, c.values)
	}
	c.lines = append(c.lines, c.place.Line)
	if c.waiting.Add(c.values) {
		return c.flush(ctx)
	}
	return nil
}

// flush draws the numbers of the table's serial column for the waiting rows, and adds those rows to the group.
func (c *columnsIn) flush(ctx context.Context) error {
	lines := c.lines
	c.lines = nil
	return c.waiting.Flush(ctx, c.session, c.given, func(i int, values []query.Value) error {
		err := c.addValues(ctx, values)
		if err != nil {
			c.place = copyformat.Place{Relation: c.place.Relation, Line: lines[i]}
		}
		return err
	})
}

func (c *columnsIn) addValues(ctx context.Context, values []query.Value) error {
	payload, err := c.given.Encode(ctx, c.codec, values, nil)
	if id := c.given.ID(); id >= 0 && err == nil {
		err = c.checkID(ctx, values[id].Int())
	}
	if err != nil {
		return err
	}
	return c.add(payload)
}

// read parses the fields of one input row into c.values.
func (c *columnsIn) read(fields [][]byte) (err error) {
	size, tally := 0, memory.Tally{Room: c.room}
	for i, field := range fields {
		if field == nil {
			c.values[i] = datum.Null
			continue
		}
		if c.isText {
			field, err = c.lineText(field)
		}
		if err == nil {
			c.values[i], err = c.inputs[i].Read(field)
		}
		size += len(c.values[i].Str())
		if err == nil && size > session.MaxGroupBytes { // char(n) is padded, so values can outgrow their input
			err = datum.CheckLength(size)
		}
		if err == nil {
			err = tally.Add(c.values[i])
		}
		if err != nil {
			c.place.About(c.columns[i], fields[i], c.plan.options.Format)
			return err
		}
	}
	return nil
}

// lineText returns a line in UTF-8.
func (c *columnsIn) lineText(line []byte) ([]byte, error) {
	if c.codec.Client != nil {
		return c.codec.Client.Decode(line)
	}
	return line, datum.ValidText(line)
}
