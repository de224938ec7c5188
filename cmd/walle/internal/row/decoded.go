package row

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/internal/statelog"
)

const decodedKey = "walle.decoded"

// decoded is the member of an entry's JSON that explains an entry written by the Go client's Replicate.
type decoded struct {
	Kind          string   `json:"kind"`
	Name          string   `json:"name,omitempty"`
	Command       *string  `json:"command,omitempty"`
	CommandBase64 []byte   `json:"command_base64,omitempty"`
	Names         []string `json:"names,omitempty"`
	Contains      int64    `json:"up_to_entry_id,omitempty"`
}

// HoldsBytes reports whether the row's only column is a bytea.
func (r Row) HoldsBytes() bool {
	return len(r.Fields) == 1 && r.Fields[0].DataTypeOID == pgtype.ByteaOID
}

// AppendDecodedEntry is AppendEntry for the stream of a service. If Replicate has written the entry, one more member follows.
func (r Row) AppendDecodedEntry(to []byte) []byte {
	to = r.AppendEntry(to)
	if !r.Declared().HoldsBytes() {
		return to
	}
	data, _ := r.Declared().Line()
	e := statelog.Parse(data)
	d := decoded{Kind: e.Kind.String(), Name: e.Name, Names: e.Names, Contains: e.Contains()}
	switch {
	case e.Kind == statelog.Foreign:
		return to
	case e.Kind.HasCommand() && utf8.Valid(e.Body):
		d.Command = new(string(e.Body))
	case e.Kind.HasCommand():
		d.CommandBase64 = e.Body
	}
	member, _ := json.Marshal(d) // cannot fail: d has only strings and numbers
	to = append(bytes.TrimSuffix(to, []byte("}\n")), `,"`+decodedKey+`":`...)
	return append(append(to, member...), "}\n"...)
}
