package backup

import (
	"bufio"
	"encoding/binary"
	"io"

	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/replication"
)

// rowWriter writes rows in COPY's binary format. Like a bufio.Writer, it keeps returning its first error.
type rowWriter struct {
	out *bufio.Writer
	buf []byte
}

const null = 1<<32 - 1 // the field length that means NULL

func newRowWriter(to io.Writer) *rowWriter {
	w := &rowWriter{out: bufio.NewWriterSize(to, 64<<10)}
	w.out.WriteString(copyformat.BinaryHeader)
	return w
}

// entry writes a row of walle.backup().
func (w *rowWriter) entry(e *replication.Entry) error {
	b := binary.BigEndian.AppendUint16(w.buf[:0], 7)
	word := func(v uint64) { b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, 8), v) }
	word(uint64(e.ID))
	word(uint64(e.Term))
	word(uint64(e.AppendedAt - year2000))
	b = append(b, 0, 0, 0, 1, 0)
	if e.GroupEnd {
		b[len(b)-1] = 1
	}
	word(uint64(e.Chain))
	w.buf = binary.BigEndian.AppendUint32(b, uint32(len(e.Data)))
	w.out.Write(w.buf)
	w.out.Write(e.Data)
	_, err := w.out.Write(binary.BigEndian.AppendUint32(w.buf[:0], null)) // stream_id
	return err
}

// lost writes the row that abandons the entries up to end.
func (w *rowWriter) lost(end position) error {
	return w.entry(&replication.Entry{ID: end.ID, Chain: end.Chain, AppendedAt: end.At})
}

// single writes a row with one field.
func (w *rowWriter) single(field []byte) error {
	w.out.Write(binary.BigEndian.AppendUint32([]byte{0, 1}, uint32(len(field))))
	_, err := w.out.Write(field)
	return err
}

func (w *rowWriter) end() error {
	w.out.WriteString(copyformat.BinaryTrailer)
	return w.out.Flush()
}
