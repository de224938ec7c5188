package logical

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
)

// TestSync fails where a table begins later than its subscription without an error (R4), or where an older
// subscription keeps a new one from starting.
func TestSync(t *testing.T) {
	const (
		waits   = 0       // how many replies a subscriber still sends
		stops   = 1       // its last one was under way
		answers = 1 << 30 // one a second
	)
	for _, c := range []struct {
		what      string
		first     replication.EntryID
		streaming map[string]int
		want      string
		within    time.Duration
	}{
		{"nothing is trimmed", 1, nil, "<nil>", 0},
		{"the old one's table", 50, map[string]int{"old": waits}, "were trimmed", syncTimeout},
		{"beside a new one", 50, map[string]int{"old": waits, "new": answers}, "were trimmed", syncTimeout},
		{"a reply was under way", 50, map[string]int{"old": stops, "new": answers}, "were trimmed", syncTimeout},
		{"either one's", 50, map[string]int{"old": waits, "new": waits}, "were trimmed", syncTimeout},
		{"the new one's", 50, map[string]int{"old": answers, "new": waits}, "<nil>", 2 * keepaliveInterval},
		{"the new one's, beside a disabled one", 50, map[string]int{"new": waits}, "<nil>", syncTimeout},
		{"the new one's, too late", 51, map[string]int{"old": answers, "new": waits}, "were trimmed", syncTimeout},
		{"the old one has lost its connection", 50, map[string]int{"new": answers}, "not streaming", syncTimeout},
		{"a slot of another stream waits", 50, map[string]int{"other": waits}, "not streaming", syncTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			replies := func(context.Context) map[string]time.Time {
				last := make(map[string]time.Time)
				for slot, n := range c.streaming {
					last[slot] = began.Add(min(time.Since(began).Truncate(time.Second), time.Duration(n)*time.Second))
				}
				return last
			}
			slots := map[string]replication.EntryID{"old": 1, "new": 50}
			err := Sync{Table: "t", First: c.first, Slots: slots, Replies: replies}.Check(t.Context())
			if took := time.Since(began); !strings.Contains(fmt.Sprint(err), c.want) || took > c.within {
				t.Errorf("%s: %v after %v, want %s", c.what, err, took, c.want)
			}
		})
	}
}
