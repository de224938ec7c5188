// Package row defines the formats in which commands write and read a row, so that walle append and walle load can read
// what walle tail and the console's export have written.
//
//	line     the value of a stream's only column; a bytea as its bytes. It cannot hold every value
//	object   {"k":1,"v":"a"}: the declared columns, much as PostgreSQL's row_to_json writes them
//	entry    {"entry_id":7,"term":2,"appended_at":"2026-03-01T13:30:00Z","k":1,"v":"a"}
//	CSV      for spreadsheets
//
// A bytea is a string in PostgreSQL's hexadecimal format. The exception is an entry of a stream that has no other
// column. There the bytes are written as a plain string if they are UTF-8. Otherwise they are written in base64, and
// "_base64" is appended to the column's name.
//
// JSON cannot tell some values apart: its own null from SQL's, or arrays that differ in their bounds. An object or an
// entry with such a value ends with one more member, which has the value as SQL writes it:
//
//	{"k":1,"v":null,"walle.exact":{"v":"null"}}
//
// An entry of a service's log may end with "walle.decoded", which says what the bytes mean. Readers ignore that member.
//
// row.go, json.go, decoded.go and csv.go write these forms, and object.go reads JSON.
//
// To test it: go test ./cmd/walle/internal/row
package row
