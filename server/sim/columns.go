package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// The columns of a stream in a run with keys.
const (
	keyColumn = iota
	payloadColumn
	firstAdded
)

// schema returns the columns of a new stream.
func (w *world) schema() *state.Schema {
	if !w.weights.keyed {
		return nil
	}
	return &state.Schema{Key: 1 + keyColumn, Columns: []state.Column{{Name: "key", NotNull: true}, {Name: "payload"}}}
}

// rowsOf returns the entries of payloads in a stream with a schema. The value of an added column is its tag.
func rowsOf(schema *state.Schema, payloads [][]byte) (rows [][]byte) {
	if schema == nil {
		return payloads
	}
	for _, data := range payloads {
		b := row.NewBuilder(nil)
		b.Add(parsePayload(data).key())
		b.Add(data)
		for _, column := range schema.Columns[firstAdded:] {
			b.Add(tagOf(column))
		}
		rows = append(rows, b.Bytes())
	}
	return rows
}

func tagOf(c state.Column) []byte { return binary.BigEndian.AppendUint32(nil, c.Tag) }

// alter adds a column, or renames the last one. The nodes must agree on the result in the end.
func (c *keyClient) alter(ctx context.Context, s *session, d state.Desc) {
	c.added++
	req, name := catalog.ColumnsRequest{Name: d.Name}, fmt.Sprint("c", c.added)
	if c.random.IntN(3) == 0 {
		req.Rename = state.ColumnRename{From: d.Schema.Columns[len(d.Schema.Columns)-1].Name, To: name}
	} else {
		req.Add = []state.Column{{Name: name}}
	}
	altered, err := s.catalog.AlterColumns(ctx, req)
	c.world.tell("%s alters the columns of %s, %+v: %v", s.process, d.Name, req, err)
	if err != nil || s.process.over.Err() != nil {
		return
	}
	if altered.Schema.Index(name) < 0 {
		c.world.fail("columns are as told", "stream %d lacks the column %s that it has just got", altered.ID, name)
	}
	c.altered = append(c.altered, altered)
}

// checkAltered checks that all nodes have the same columns, among them all that the client was told of.
func (c *keyClient) checkAltered() {
	w := c.world
	_, recovered := w.history.catalogRecovered()
	for _, told := range c.altered {
		newest, exists := w.newest().StreamByID(told.ID)
		if exists && !recovered && !newest.Schema.Extends(told.Schema) {
			w.fail("columns are as told", "stream %d had %v, and has %v", told.ID, told.Schema, newest.Schema)
		}
		for _, h := range w.living() {
			_, cat := h.running().parts()
			if d, _ := cat.Snapshot().StreamByID(told.ID); !d.Schema.Equal(newest.Schema) {
				w.fail("columns are as told", "stream %d has %v on %s, and %v elsewhere", told.ID, d.Schema, h, newest.Schema)
			}
		}
	}
}

// checkColumns checks that a reader with the columns of d finds each value in the column that it was written for.
// After a recovery of the catalog that need not be so: then the tags tell the reader.
func (w *world) checkColumns(d state.Desc, entries []replication.Entry) {
	if _, recovered := w.history.catalogRecovered(); recovered {
		return
	}
	for _, e := range entries {
		for i := firstAdded; i < len(d.Schema.Columns); i++ {
			value, err := row.Field(e.Data, i)
			if err != nil || value != nil && i+1 != d.Schema.Version && !slices.Equal(value, tagOf(d.Schema.Columns[i])) {
				w.fail("columns are as told", "entry %v of stream %d has %x for %v (%v)", e, d.ID, value, d.Schema.Columns[i], err)
			}
		}
	}
}
