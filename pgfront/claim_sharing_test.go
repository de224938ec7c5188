package pgfront_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// TestSharedSessionRenews fails if each claim of a shared session needs a round trip of its own, is promised more time
// than its members have granted, or is kept alive by the renewals of the others.
func TestSharedSessionRenews(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		shared, rival := s.connect(0), s.connect(1)
		exec(t, shared, "SET walle_client.shares_session = on")
		for _, name := range []string{"a", "b"} {
			exec(t, shared, "CREATE STREAM "+name, "CLAIM STREAM "+name+" WITH (renew = 'client')", "RENEW STREAM "+name)
		}
		renewA := func() {
			<-time.After(2500 * time.Millisecond)
			exec(t, shared, "RENEW STREAM a")
		}
		renewA()
		<-time.After(100 * time.Millisecond)
		s.nodes.Lose(func(replication.Envelope) bool { return true })
		var valid int64
		err := shared.QueryRow(t.Context(), "RENEW STREAM b").Scan(nil, nil, nil, nil, nil, &valid)
		if err != nil || valid > 7400 || valid < 7000 {
			t.Fatalf("b is valid for %d ms: %v", valid, err)
		}
		s.nodes.Lose(func(replication.Envelope) bool { return false })
		for range 6 {
			renewA()
		}
		exec(t, rival, "CLAIM STREAM b NOWAIT")
	})
}

// TestSharedSessionAfterRename fails if a writer in a shared session reaches another writer's stream, which has taken
// over its name while both leases were expired.
func TestSharedSessionAfterRename(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		shared, operator := s.connect(0), s.connect(1)
		exec(t, shared, "SET walle_client.shares_session = on")
		for _, name := range []string{"a", "b"} {
			exec(t, shared, "CREATE STREAM "+name, "CLAIM STREAM "+name+" WITH (renew = 'client')")
		}
		<-time.After(time.Minute)
		exec(t, operator, "ALTER STREAM a RENAME TO c", "ALTER STREAM b RENAME TO a")
		for _, sql := range []string{"RENEW STREAM a", "INSERT INTO a (data) VALUES ('x')"} {
			_, err := shared.Exec(t.Context(), sql)
			wantError(t, sql, err, "55000")
		}
	})
}

// TestSharedSessionRenewsSlowly fails if slow members make each claim of a shared session take a round trip of its own,
// in that session or by its token.
func TestSharedSessionRenewsSlowly(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		shared := s.connect(0)
		exec(t, shared, "SET walle_client.shares_session = on")
		var own, byToken []string
		for i := range 8 {
			stream, attempt := fmt.Sprint("STREAM s", i), "token = 'a secret of the program', attempt = 1"
			exec(t, shared, "CREATE "+stream, "CLAIM "+stream+" WITH (renew = 'client', "+attempt+")", "RENEW "+stream)
			own, byToken = append(own, "RENEW "+stream), append(byToken, "RENEW "+stream+" WITH ("+attempt+")")
		}
		const roundTrip = 800 * time.Millisecond
		for session, renewals := range map[*pgx.Conn][]string{shared: own, s.connect(0): byToken} {
			s.nodes.Separate(roundTrip)
			<-time.After(2500 * time.Millisecond)
			began := time.Now()
			exec(t, session, renewals...)
			if took := time.Since(began); took < roundTrip || took > 4*roundTrip {
				t.Errorf("%s and the others have taken %v of simulated time", renewals[0], took)
			}
		}
	})
}

// TestIdleWaitersRest fails if a standby and listeners keep asking the members while nothing happens, or then miss a release.
func TestIdleWaitersRest(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, standby, near, far := s.connect(0), s.connect(1), s.connect(1), s.connect(2)
		exec(t, writer, "CREATE STREAM s WITH (members = 'n1,n2')", "CLAIM STREAM s")
		var id int64
		if err := writer.QueryRow(t.Context(), "SELECT stream_id FROM walle.streams").Scan(&id); err != nil {
			t.Fatal(err)
		}
		wantProbes := func(most int64) {
			t.Helper()
			var probes atomic.Int64
			s.nodes.Lose(func(e replication.Envelope) bool {
				if _, is := e.Msg.(replication.Probe); is && int64(e.Stream) == id && e.To == s.nodes.Nodes[0].Peer.ID {
					probes.Add(1)
				}
				return false
			})
			<-time.After(time.Minute + 300*time.Millisecond)
			if n := probes.Load(); n == 0 || n > most {
				t.Errorf("%d probes in a minute, want at most %d", n, most)
			}
		}
		exec(t, near, `LISTEN "writer:s"`)
		exec(t, far, `LISTEN "writer:s"`)
		wantWriter(t, `{"term":1,"writer":"","node":"n1"}`, near, far)
		wantProbes(30)
		claimed := make(chan error)
		go func() { _, err := standby.Exec(t.Context(), "CLAIM STREAM s"); claimed <- err }()
		wantProbes(130)

		released := time.Now()
		exec(t, writer, "RELEASE STREAM s")
		_, nearErr := near.WaitForNotification(t.Context())
		_, farErr := far.WaitForNotification(t.Context())
		if err := errors.Join(<-claimed, nearErr, farErr); err != nil || time.Since(released) > 100*time.Millisecond {
			t.Errorf("after %v of simulated time: %v", time.Since(released), err)
		}
	})
}
