package pgfront

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// The input of bytea has \\ for one backslash, as in PostgreSQL. So a JSON text that is appended to a stream of bytes
// as a string would be stored as another document, or as no valid one, and an entry cannot be changed afterwards.

// checkJSONText returns an error if a text that is about to be read as the data of an entry is JSON with a backslash.
func checkJSONText(text string) error {
	if !strings.Contains(text, `\`) || !json.Valid([]byte(text)) {
		return nil
	}
	return pgerror.Newf(pgerrcode.NonstandardUseOfEscapeCharacter, "backslashes of a JSON text would be read as escapes of a bytea").
		WithDetail(`The type bytea has \\ for one backslash.`).
		WithHint("To keep a text as it is, append convert_to('…', 'UTF8'), or a parameter that the driver sends as bytea. " +
			"In COPY, use FORMAT lines.")
}

// dataIndex returns the index of data among the values of a row, or -1 if the statement gives no such column of a stream.
func (p *insertPlan) dataIndex() int {
	if p.desc.Schema.IsTable() {
		return -1
	}
	return slices.IndexFunc(p.given.targets, func(t query.Target) bool { return t.Name == "data" && t.Type == datum.ByteaOID })
}

// checkJSONLiterals is checkJSONText for the literals of a statement.
func (p *insertPlan) checkJSONLiterals() error {
	data := p.dataIndex()
	if data < 0 {
		return nil
	}
	for _, n := range p.expressions(data) {
		if err := checkJSONText(withoutCasts(n).GetAConst().GetSval().GetSval()); err != nil {
			return err
		}
	}
	return nil
}

// checkJSONArgument is checkJSONText for a parameter of type bytea that is given as text.
func checkJSONArgument(plan statementPlan, text string) error {
	if insert, ok := plan.(*insertPlan); !ok || insert.dataIndex() < 0 {
		return nil
	}
	return checkJSONText(text)
}

// checkJSONElements is checkJSONArgument for the elements of a parameter of type bytea[], as in unnest($1::bytea[]).
func checkJSONElements(plan statementPlan, codec *query.Codec, t query.OID, text []byte) error {
	const doubled = `\\\\` // how an array writes the two backslashes that bytea reads as one
	if datum.ElemType(t) != datum.ByteaOID || !bytes.Contains(text, []byte(doubled)) {
		return nil
	}
	texts, err := codec.Parse(datum.TextArrayOID, datum.TextFormat, text)
	if err != nil {
		return err
	}
	for _, e := range texts.Array().Elems {
		if err == nil && !e.IsNull() {
			err = checkJSONArgument(plan, e.Str())
		}
	}
	return err
}
