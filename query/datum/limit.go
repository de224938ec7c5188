package datum

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// MaxText bounds what one function may build, as PostgreSQL's limit of 1 GB does.
const MaxText = 1 << 26

// ErrTooLong is the error for a text longer than MaxText.
func ErrTooLong() error {
	return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "requested length too large").WithDetail("A text may have %d bytes.", MaxText)
}

// CheckLength refuses a text that has become too long.
func CheckLength(n int) error {
	if n > MaxText {
		return ErrTooLong()
	}
	return nil
}
