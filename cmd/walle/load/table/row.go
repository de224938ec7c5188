package table

import (
	"bytes"
	"encoding/binary"
	"math"
)

// A converted row has COPY's binary format: the number of values, and then each value after its length, which is -1 for
// null. Trailing values that equal their defaults are left out. So a line gives the same row after ADD COLUMN, and a
// load can resume.

const nullLength = math.MaxUint32

// appendRow appends the row with these values, one for each column.
func appendRow(buf []byte, values [][]byte, columns []target) []byte {
	n := len(values)
	for n > 0 && sameValue(values[n-1], columns[n-1].Default) {
		n--
	}
	buf = binary.BigEndian.AppendUint16(buf, uint16(n))
	for _, v := range values[:n] {
		buf = appendField(buf, v)
	}
	return buf
}

func sameValue(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

func appendField(buf, value []byte) []byte {
	if value == nil {
		return binary.BigEndian.AppendUint32(buf, nullLength)
	}
	return append(binary.BigEndian.AppendUint32(buf, uint32(len(value))), value...)
}

// AppendCopyRow appends a row with all columns, for COPY. The stream may have gained columns since the row was made.
func AppendCopyRow(buf, row []byte, columns []Column) []byte {
	buf = append(binary.BigEndian.AppendUint16(buf, uint16(len(columns))), row[2:]...)
	for _, c := range columns[binary.BigEndian.Uint16(row):] {
		buf = appendField(buf, c.Default)
	}
	return buf
}

// Values returns the binary form of a row's value in each column; nil is null.
func Values(row []byte, columns []Column) [][]byte {
	values := make([][]byte, len(columns))
	row = row[2:]
	for i, c := range columns {
		if len(row) == 0 {
			values[i] = c.Default
			continue
		}
		length := binary.BigEndian.Uint32(row)
		row = row[4:]
		if length != nullLength {
			values[i], row = row[:length], row[length:]
		}
	}
	return values
}
