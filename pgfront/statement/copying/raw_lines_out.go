package copying

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// rawLine sends a row in the format lines. What would not be read back as it is
// written is an error.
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
	out := c.session.Out()
	buf, mark := out.Begin('d')
	out.End(copyformat.AppendLine(buf, c.scratch, c.written == 1), mark)
	return nil
}

// rowName is how errors name a row.
func (c *copyOut) rowName(row []query.Value) string {
	if c.plan.id >= 0 {
		return fmt.Sprintf("entry %d", row[c.plan.id].Int())
	}
	return fmt.Sprintf("row %d", c.written)
}
