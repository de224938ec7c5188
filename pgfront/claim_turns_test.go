package pgfront_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
)

// Standbys must be listed, and get the stream or the consumer, in the order of their arrival. That includes one that
// waits in many short statements, as package client does.
func TestStandbysTakeTurns(t *testing.T) {
	t.Run("stream", func(t *testing.T) { testTurns(t, "STREAM s", "walle.writers") })
	t.Run("consumer", func(t *testing.T) { testTurns(t, "CONSUMER c", "walle.consumers") })
}

func testTurns(t *testing.T, object, relation string) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		leader, watcher := s.connect(0), s.connect(2)
		shown := func(want string) {
			t.Helper()
			eventually(t, watcher, want, "SELECT concat(standbys, standby_nodes) FROM "+relation)
		}
		exec(t, leader, "CREATE STREAM s", "CREATE CONSUMER c ON s", "CLAIM "+object)
		shown("{}{}")

		won, timedOut := make(chan *pgx.Conn, 3), make(chan struct{})
		standBy := func(conn *pgx.Conn, name string) {
			for i := 0; ; i++ {
				mode := [...]string{"NOWAIT", "WAIT"}[i%2]
				_, err := conn.Exec(t.Context(), fmt.Sprintf("CLAIM %s %s WITH (writer = '%s')", object, mode, name))
				if err == nil {
					won <- conn
				}
				if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "55P03" {
					return
				}
				if i == 3 {
					close(timedOut)
				}
			}
		}
		anna, ben := s.connect(1), s.connect(0)
		exec(t, anna, "SET lock_timeout = '2s'")
		go standBy(anna, "anna")
		shown("{anna}{n2}")
		go standBy(ben, "ben")
		shown("{anna,ben}{n2,n1}")

		<-timedOut
		quitter := s.connect(2)
		exec(t, quitter, "SET lock_timeout = '200ms'")
		_, err := quitter.Exec(t.Context(), "CLAIM "+object)
		wantError(t, "a claim that gives up", err, "55P03")
		shown("{anna,ben}{n2,n1}")

		for i, next := range []*pgx.Conn{anna, ben} {
			exec(t, leader, "RELEASE "+object)
			leader = <-won
			if leader != next {
				t.Errorf("%s: standby %d was passed over", object, i+1)
			}
		}
		shown("{}{}")
	})
}
