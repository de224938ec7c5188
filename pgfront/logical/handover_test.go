package logical

import (
	"testing"
	"testing/synctest"
)

// TestEarlyHandOver fails where a sync worker can stop without an error although the apply worker has not heard of its
// slot's position (R6), or gets an error although it has. The worker is modelled on PostgreSQL's: it stops after the first
// commit that ends at its goal or later, and may also look at the goal whenever it waits for a message.
func TestEarlyHandOver(t *testing.T) {
	for _, c := range []struct {
		what        string
		from, apply LSN
		want        string
	}{
		{"the apply worker has heard nothing", SyncOrigin, 0, "55000"},
		{"it has heard nothing, and this is the second attempt", EndOf(2), 0, "55000"},
		{"it has heard that its slot is before all entries", SyncOrigin, Origin, ""},
		{"it has discarded entries", SyncOrigin, EndOf(4), ""},
		{"it has discarded more than the first attempt has applied", EndOf(2), EndOf(3), ""},
	} {
		for _, waits := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				l := startSender(t, &Sender{SyncFrom: c.from}, c.from.Entry())
				close(l.reading)
				l.append(c.from.Entry()+1, 5)
				received, _ := l.seen()
				at, goal := c.from, max(c.from, c.apply)
				l.report(at, at, false)
				for _, m := range received {
					if waits && at >= goal {
						break
					}
					at = max(at, lsnAt(m, 1))
					if m[0] == 'k' && m[17] == 1 {
						l.report(at, at, false)
					}
					if m[0] == 'w' && m[25] == 'C' && lsnAt(m, 35) >= goal {
						break
					}
				}
				close(l.feedback)
				got := ""
				if err := <-l.ended; err != nil {
					got = codeOf(err)
				}
				if got != c.want {
					t.Errorf("%s: stopping at %v ends with %q, want %q", c.what, at, got, c.want)
				}
			})
		}
	}
}
