package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// After these SQLSTATEs a statement has had no effect, and another attempt may succeed.
const (
	CannotConnectNow = "57P03" // this node cannot serve it, usually for lack of a majority
	// The statement ran into a change of a stream, or found no common snapshot of several streams.
	SerializationFailure = "40001"
)

// Explain adds the DETAIL and HINT of an error from the cluster to its message.
func Explain(err error) error {
	if errors.Is(err, pgconn.ErrConnClosed) { // pgx drops the cause
		return fmt.Errorf("%w: the node has stopped, or does not answer", err)
	}
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return err
	}
	text := []string{fmt.Sprintf("%v", err)}
	if pg.Detail != "" {
		text = append(text, "DETAIL: "+pg.Detail)
	}
	if pg.Hint != "" {
		text = append(text, "HINT: "+pg.Hint)
	}
	return errors.New(strings.Join(text, "\n"))
}
