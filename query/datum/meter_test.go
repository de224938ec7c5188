package datum

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// A document must be refused at its limits, however much memory there is.
func TestJSONLimits(t *testing.T) {
	for name, text := range map[string]string{
		"values":    "[" + strings.Repeat("null,", maxJSONNodes) + "1]",
		"exponents": "[" + strings.Repeat("1e131000,", 5000) + "1]",
	} {
		_, err := ParseJSON(text)
		if told, ok := errors.AsType[*pgerror.Error](err); !ok || told.Code != pgerrcode.ProgramLimitExceeded {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A parser must stop when it is told that there is no room, and not first build the whole value.
func TestParsersAskForRoom(t *testing.T) {
	const n = 200_000
	full := errors.New("no room")
	nulls := []byte{0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, byte(Int4OID)}
	nulls = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nulls, n), 1)
	for _, c := range []struct {
		typ    OID
		format int16
		data   string
	}{
		{JSONBOID, TextFormat, "[" + strings.Repeat("1,", n) + "1]"},
		{TextArrayOID, TextFormat, "{" + strings.Repeat("a,", n) + "a}"},
		{TextArrayOID, TextFormat, "{" + strings.Repeat("null,", n) + "null}"},
		{OIDVectorOID, TextFormat, strings.Repeat("1 ", n)},
		{Int4ArrayOID, BinaryFormat, string(nulls) + strings.Repeat("\xff", 4*n)},
	} {
		codec, asked := NewCodec(DefaultStyle(), nil), int64(0)
		codec.Room = fakeRoom(func(bytes int64) error { asked = bytes; return full })
		if _, err := codec.Parse(c.typ, c.format, []byte(c.data)); err != full || asked > 2*meterStep {
			t.Errorf("%s: %v, after %d bytes", TypeName(c.typ), err, asked)
		}
	}
}

type fakeRoom func(bytes int64) error

func (r fakeRoom) Check(bytes int64) error   { return r(bytes) }
func (r fakeRoom) Reserve(bytes int64) error { return r(bytes) }
func (fakeRoom) Release(int64)               {}
