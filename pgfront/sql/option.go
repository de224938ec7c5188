package sql

import (
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// OptionError is the error for an option that a statement does not accept.
func OptionError(stmt Statement, opt Option, message string) *pgerror.Error {
	return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: message, Position: stmt.Position(opt.Location)}
}

// InvalidValue is the error for an option with a value that it cannot have. The hint may be empty.
func InvalidValue(stmt Statement, opt Option, hint string) error {
	err := OptionError(stmt, opt, fmt.Sprintf("invalid value for option \"%s\": \"%s\"", opt.Name, opt.Value))
	err.Hint = hint
	return err
}
