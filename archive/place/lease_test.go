package place

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// lockFor writes the lock of another run, past the store's rule.
func (s *store) lockFor(run string, lasts time.Duration) {
	content := fmt.Sprintf(`{"Run": %q, "Until": %q}`, run, time.Now().Add(lasts).Format(time.RFC3339))
	r := httptest.NewRequest("PUT", "/bkt/p/"+lockName, strings.NewReader(content))
	r.Header.Set("Content-Length", fmt.Sprint(len(content)))
	s.s3.ServeHTTP(httptest.NewRecorder(), r)
}

func isConditional(r *http.Request) bool {
	return r.Header.Get("If-Match") != "" || r.Header.Get("If-None-Match") != ""
}

// A run must not overwrite a lock that a rival writes just before it, however the store answers the writes until then.
func TestRivalKeepsLock(t *testing.T) {
	type refusal struct {
		status int
		code   string
	}
	for name, refusals := range map[string][]refusal{
		"at once":               {{}},
		"timeout":               {{400, "RequestTimeout"}},
		"damaged upload":        {{400, "BadDigest"}, {400, "IncompleteBody"}, {400, "BadDigest"}, {}},
		"expired token":         {{400, "ExpiredToken"}},
		"after one odd refusal": {{400, "InvalidRequest"}, {}},
		"no conditions":         {{501, "NotImplemented"}},
		"outage":                {{501, "NotImplemented"}, {501, "NotImplemented"}, {503, "SlowDown"}},
	} {
		for _, expired := range []bool{false, true} {
			simulate(t, fmt.Sprint(name, ", over an expired lock: ", expired), func(t *testing.T, s *store) {
				p := s.place(t)
				if expired {
					s.lockFor("killed", -time.Hour)
				}
				var writes atomic.Int32
				s.follow(func(w http.ResponseWriter, r *http.Request) bool {
					if r.Method != "PUT" {
						return false
					}
					n := int(writes.Add(1))
					if n == len(refusals) {
						s.lockFor("rival", time.Hour)
					}
					return n <= len(refusals) && refusals[n-1].status != 0 &&
						refuse(w, r, refusals[n-1].status, refusals[n-1].code, "")
				})
				unlock, err := p.Lock(t.Context())
				if err == nil {
					defer unlock()
				}
				if lock, _ := p.Get(t.Context(), lockName); !errors.Is(err, ErrLocked) || !strings.Contains(string(lock), "rival") {
					t.Fatalf("got %v, and the lock is %s", err, lock)
				}
			})
		}
	}
}

// A late renewal must not overwrite a lock that a rival has taken since the renewal has read it.
func TestRenewalKeepsRivalsLock(t *testing.T) {
	simulate(t, "", func(t *testing.T, s *store) {
		p := s.place(t)
		ctx, stopRenewing := context.WithCancel(t.Context())
		unlock, err := p.Lock(ctx)
		stopRenewing()
		must(t, err)
		defer unlock()
		<-time.After(leaseLasts)
		s.follow(func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == "PUT" {
				s.lockFor("rival", time.Hour)
			}
			return false
		})
		if err := p.Put(t.Context(), "file", nil); !errors.Is(err, errLockLost) {
			t.Fatal(err)
		}
	})
}

// However a store refuses conditions, a run must be able to take an expired lock, and to renew it.
func TestLockWithoutConditions(t *testing.T) {
	for status, code := range map[int]string{400: "InvalidArgument", 412: "PreconditionFailed", 501: "NotImplemented"} {
		simulate(t, code, func(t *testing.T, s *store) {
			s.lockFor("killed", -time.Hour)
			s.follow(func(w http.ResponseWriter, r *http.Request) bool {
				return isConditional(r) && refuse(w, r, status, code, "")
			})
			unlock, err := s.place(t).Lock(t.Context())
			must(t, err)
			defer unlock()
			<-time.After(3 * leaseLasts)
			if _, err := s.place(t).Lock(t.Context()); !errors.Is(err, ErrLocked) {
				t.Fatal(err)
			}
		})
	}
}
