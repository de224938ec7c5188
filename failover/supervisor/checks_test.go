package supervisor

import (
	"log/slog"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/roster"
)

// A load balancer must not be sent to a primary without a lease, or to a standby that lags or is cut off.
func TestChecks(t *testing.T) {
	s := newStatus(Config{Name: "a", Log: slog.New(slog.DiscardHandler)})
	answers := func(codes map[string]int) {
		t.Helper()
		for path, want := range codes {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequest("OPTIONS", path, nil))
			if w.Code != want {
				t.Errorf("%s: got %d, want %d", path, w.Code, want)
			}
		}
	}
	answers(map[string]int{"/primary": 503, "/replica": 503, "/health": 503, "/liveness": 200, "/other": 404})
	s.setRole(roster.Standby)
	answers(map[string]int{"/replica": 503, "/replica?stale": 200, "/metrics": 200})
	s.setStream(decide.State{End: 3 << 20})
	s.setPosition(1 << 20)
	answers(map[string]int{"/primary": 503, "/replica": 200, "/replica?lag=1MB": 503, "/replica?lag=4MB": 200, "/replica?lag=x": 400})
	s.setStall(errRejected)
	answers(map[string]int{"/replica": 503, "/health": 503, "/liveness": 200})
	s.setStall(nil)
	answers(map[string]int{"/replica": 200})
	s.setClosed(true)
	answers(map[string]int{"/replica": 503})
	valid := true
	s.setPrimary(decide.State{}, func() bool { return valid })
	answers(map[string]int{"/primary": 200, "/replica": 503, "/read-only": 200})
	valid = false
	answers(map[string]int{"/primary": 503, "/read-only": 503})
}

// A standby that would expire backups sooner than the primary must be named before it takes over.
func TestKeepDiffers(t *testing.T) {
	report := func(keep time.Duration) roster.Server {
		s := newStatus(Config{Keep: keep})
		s.setSettings(map[string]string{})
		return s.report()
	}
	if got := roster.Differences(report(time.Hour), report(time.Minute)); !slices.Equal(got, []string{"--keep"}) {
		t.Errorf("got %v", got)
	}
}

// Two servers with one name must be noticed for as long as both run, and a restart must not look like that.
func TestEqualNames(t *testing.T) {
	for processes, want := range map[string]int{"aab": 1, "aabbc": 1, "aba": 2, "ababb": 2, "ababbbbbbbbbb": 1} {
		reports, now := roster.Reports{}, time.Now()
		for _, process := range processes {
			now = now.Add(roster.Every)
			reports.Add(roster.Message{Time: now, Server: &roster.Server{Name: "db", Process: string(process)}})
		}
		servers := reports.Servers(now)
		if err := roster.CheckName(servers, "db"); len(servers) != want || (err != nil) != (want > 1) {
			t.Errorf("%s: %d servers, %v", processes, len(servers), err)
		}
	}
}
