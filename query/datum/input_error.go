package datum

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// The errors of the input functions. PostgreSQL quotes the input as it is, unescaped.

func invalidSyntax(typ, s string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidTextRepresentation, "invalid input syntax for type %s: \"%s\"", typ, s)
}

func invalidDatetime(typ, s string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidDatetimeFormat, "invalid input syntax for type %s: \"%s\"", typ, s)
}

func datetimeField(s string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date/time field value out of range: \"%s\"", s)
}

func outOfRange(typ, s string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "value \"%s\" is out of range for type %s", s, typ)
}

func insufficientData() *pgerror.Error {
	return pgerror.Newf(pgerrcode.ProtocolViolation, "insufficient data left in message")
}

func badBinary(typ string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidBinaryRepresentation, "incorrect binary data format for type %s", typ)
}
