package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/failover/ledger"
)

// A server must not go on until the cluster has said that the streams have no retention.
func TestRetentionIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := 3
		session := func(context.Context, func(*pgx.Conn) error) error {
			if failures == 0 {
				return nil
			}
			failures--
			return errors.New("no node answers")
		}
		s := &supervisor{Config: Config{Admin: ledger.Admin{Session: session}, Log: slog.New(slog.DiscardHandler)}}
		if err := s.checkOptions(t.Context()); err != nil || failures != 0 {
			t.Errorf("it goes on with %v, and %d failures are left", err, failures)
		}

		failures = 3
		stopped, stop := context.WithCancel(t.Context())
		stop()
		if err := s.checkOptions(stopped); err == nil {
			t.Error("it goes on without an answer")
		}
	})
}
