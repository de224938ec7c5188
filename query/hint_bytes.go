package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Users who keep JSON in a stream of bytes typically run into three errors. PostgreSQL's hints for them suggest a
// cast, but there is no cast between bytea and JSON, so this file supplies better hints.

const hintColumns = "Or declare the stream with columns: CREATE STREAM name (data jsonb)."

func isJSON(t OID) bool { return t == datum.JSONOID || t == datum.JSONBOID }

// hintConversion improves the hint of an error about a conversion between bytea and JSON.
func hintConversion(err *pgerror.Error, from, to OID) *pgerror.Error {
	switch {
	case isJSON(from) && to == datum.ByteaOID:
		return err.WithHint("Convert the value to bytes with convert_to(value::text, 'UTF8'). %s", hintColumns)
	case from == datum.ByteaOID && isJSON(to):
		return err.WithHint("Read the bytes with convert_from(data, 'UTF8')::%s. %s", datum.TypeName(to), hintColumns)
	}
	return err
}

var jsonOperators = []string{"->", "->>", "#>", "#>>", "@>", "<@", "?", "?|", "?&", "@?", "@@"}

// hintOperator improves the hint of an error about an operator of JSON on a bytea.
func hintOperator(err error, name string, left OID) error {
	if told, ok := err.(*pgerror.Error); ok && slices.Contains(jsonOperators, name) {
		return hintConversion(told, left, datum.JSONBOID)
	}
	return err
}
