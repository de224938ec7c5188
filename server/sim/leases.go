package sim

import (
	"fmt"
	"time"

	"github.com/walle-log/walle/engine"
)

// trust is a period in which a client may rely on being the only writer of a stream.
type trust struct {
	statement   *statement // the statement whose answer told the client of this period
	session     *session
	claim       *engine.Claim
	from, until time.Duration
}

// trust records the period that a client was told for its claim.
func (h *history) trust(s *statement, in *session, c *engine.Claim, until time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.trusts = append(h.trusts, &trust{statement: s, session: in, claim: c, from: s.ended.at, until: until})
}

// giveUp records that a client no longer relies on the claims of a session, because it is about to release them. That
// includes the claims of its earlier attempts with the same token.
func (h *history) giveUp(s *session, at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.trusts {
		if t.session == s || t.claim.Attempt().SharesSecret(s.options.Attempt) {
			t.until = min(t.until, at)
		}
	}
}

// checkLeases returns an error if two clients relied on claims of one stream at the same
// time.
func checkLeases(trusts []*trust) error {
	for i, a := range trusts {
		for _, b := range trusts[:i] {
			same := a.claim == b.claim || a.claim.Attempt().SharesSecret(b.claim.Attempt())
			if same || a.statement.stream != b.statement.stream {
				continue
			}
			if from, until := max(a.from, b.from), min(a.until, b.until); from < until {
				return fmt.Errorf("from %v to %v two clients take themselves for the only writer of a stream:\n%v\n%v", from, until, b.statement, a.statement)
			}
		}
	}
	return nil
}
