package pgfront_test

import (
	"sync"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestSessionsListedEarly_Slow fails if a session can be listed before it is complete.
func TestSessionsListedEarly_Slow(t *testing.T) {
	longtest.Slow(t)
	s := serve(t, 1)
	conn := s.connect(0)
	var connecting sync.WaitGroup
	done := make(chan struct{})
	for range 8 {
		connecting.Go(func() {
			for range 100 {
				other, err := s.dial(s.dsn(0))
				if err != nil {
					t.Error(err)
					return
				}
				other.Close(t.Context())
			}
		})
	}
	go func() { connecting.Wait(); close(done) }()
	for {
		exec(t, conn, "SELECT count(*) FROM walle.sessions", "SELECT pg_cancel_backend(pid) FROM walle.sessions WHERE pid <> pg_backend_pid()")
		select {
		case <-done:
			return
		default:
		}
	}
}
