package appender

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// TestRetryGivesUpAtService fails if a command keeps trying to claim the stream of a service, or hides why it cannot.
func TestRetryGivesUpAtService(t *testing.T) {
	a := Appender{Transient: []string{"55000"}, Warn: func(err error) { t.Fatal("it tries again after ", err) }}
	err := a.Retry(t.Context(), func() (bool, error) { return false, foreignError{&pgconn.PgError{Code: "55000"}} })
	if client.Code(err) != "55000" {
		t.Error(err)
	}
}
