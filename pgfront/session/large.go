package session

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// longestMessage is the size limit of a message. It is enough for a full group in hexadecimal encoding.
const longestMessage = 64 << 20

// besideQuery is how many bytes a Parse message may have in addition to its query.
const besideQuery = 1 << 20

// checkLength refuses a message by its length.
func checkLength(kind byte, size int) error {
	switch {
	case kind == 'Q' && size > sql.MaxQuery+1, kind == 'P' && size > sql.MaxQuery+besideQuery:
		return sql.ErrTooLong(size)
	case size > longestMessage:
		return &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: "a message cannot have more than 64 MiB", Detail: fmt.Sprintf("It has %d bytes.", size),
			Hint: "Use COPY to append more: it can be split into any number of messages."}
	}
	return nil
}

// costOf returns how much memory a message needs for each of its bytes, including everything that is decoded from the
// message.
func costOf(kind byte) int64 {
	switch kind {
	case 'Q', 'P':
		return 8
	case 'd':
		return copyCost
	}
	return 4
}

// copyCost is the bytes of memory needed for each byte of a row of COPY … FROM.
const copyCost = 5

// Refusal is the error for a message that was refused before it was fully read. The caller must skip the rest of the
// message.
type Refusal struct{ Reason error }

func (r *Refusal) Error() string { return r.Reason.Error() }

// ReceiveLong reads a long message.
func (s Driver) ReceiveLong(ctx context.Context, kind byte, size int) ([]byte, error) {
	err := checkLength(kind, size)
	if err == nil {
		err = s.reserved.hold(ctx, &s.reserved.message, costOf(kind)*int64(size))
	}
	if err != nil {
		return nil, &Refusal{err}
	}
	return s.reader.Long(func(bytes int) error {
		if err := s.reserved.confirm(ctx, int64(bytes)); err != nil {
			return &Refusal{err}
		}
		return nil
	})
}

// ReceiveBetween is ReceiveLong between two statements. The client can cancel the wait for memory.
func (s Driver) ReceiveBetween(kind byte, size int) ([]byte, error) {
	s.readLong = true
	ctx := s.life.Resume()
	defer s.End()
	return s.ReceiveLong(ctx, kind, size)
}
