package appender

import (
	"io"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestIsRefusal fails if a batch that may be in the stream would be sent again.
func TestIsRefusal(t *testing.T) {
	for err, want := range map[error]bool{
		&pgconn.PgError{Severity: "ERROR", Code: "23505"}: true,
		&pgconn.PgError{Severity: "ERROR", Code: "57P03"}: true,
		&pgconn.PgError{Severity: "FATAL", Code: "57P03"}: false,
		&pgconn.PgError{Severity: "ERROR", Code: "57P01"}: false,
		&pgconn.PgError{Severity: "ERROR", Code: "08007"}: false,
		&pgconn.PgError{Severity: "ERROR", Code: "XX000"}: false,
		io.ErrUnexpectedEOF: false,
	} {
		if IsRefusal(err) != want {
			t.Errorf("%v: want %t", err, want)
		}
	}
}
