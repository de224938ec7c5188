package statement

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// As in PostgreSQL, the text form of bytea treats \\ as one backslash. So a JSON text with escapes, appended as a string
// to a stream of bytes, would be stored as a different or invalid document. Entries cannot be corrected afterwards, so
// such a text is refused.

// CheckJSONText returns an error if a text that is about to be read as the data of an entry is JSON with a backslash.
func CheckJSONText(text string) error {
	if !strings.Contains(text, `\`) || !json.Valid([]byte(text)) {
		return nil
	}
	return pgerror.Newf(pgerrcode.NonstandardUseOfEscapeCharacter, "backslashes of a JSON text would be read as escapes of a bytea").
		WithDetail(`The type bytea has \\ for one backslash.`).
		WithHint("To keep a text as it is, append convert_to('…', 'UTF8'), or a parameter that the driver sends as bytea. " +
			"In COPY, use FORMAT lines.")
}

// ByteaCheck returns CheckJSONText if the plan appends to the data of a stream, and otherwise nil.
func ByteaCheck(plan Plan) func(string) error {
	if p, ok := plan.(dataPlan); ok && p.GivesData() {
		return CheckJSONText
	}
	return nil
}

// dataPlan is a plan that may append to a stream of bytes.
type dataPlan interface {
	// GivesData reports whether the plan supplies values for the data column of such a stream.
	GivesData() bool
}

// CheckJSONArgument applies CheckJSONText to a parameter that is sent as text and whose type involves bytea.
func CheckJSONArgument(plan Plan, codec *query.Codec, t query.OID, text []byte) error {
	if t != datum.ByteaOID && datum.ElemType(t) != datum.ByteaOID || !bytes.Contains(text, []byte(`\\`)) {
		return nil
	}
	if check := ByteaCheck(plan); check != nil {
		return datum.CheckByteaInput(codec, t, string(text), check)
	}
	return nil
}
