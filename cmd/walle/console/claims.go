package console

import (
	"context"
	"slices"
	"time"
)

// claim is a row of walle.claims.
type claim struct {
	Name, Role, Client, Node   string
	FirstTerm, LastTerm, Moves int64
	FirstEntry, LastEntry      int64 // 0 if the claim appended no entries
	Began                      time.Time
	Ended                      *time.Time // nil while the claim is held, or if no member knows its end
	Cause, Detail              string
	Now                        time.Time // by the cluster's clock

	// Left and Width place the claim's bar on the timeline, in per cent.
	Left, Width float64 `db:"-"`
}

// leastWidth keeps the bar of a short claim visible.
const leastWidth = 1.0

// Tone is the class of the claim's badge and bar.
func (c claim) Tone() string {
	switch c.Cause {
	case "":
		return "well"
	case "released":
		return "neutral"
	}
	return "degraded"
}

// LastedMS returns nil if the end is not known.
func (c claim) LastedMS() *int64 {
	if c.Ended == nil && c.Cause != "" {
		return nil
	}
	return new(c.end().Sub(c.Began).Milliseconds())
}

// end returns where the claim's bar ends. If the end of a finished claim is unknown, it returns the claim's beginning.
func (c claim) end() time.Time {
	switch {
	case c.Ended != nil:
		return *c.Ended
	case c.Cause == "":
		return c.Now
	}
	return c.Began
}

// loadClaims lists the leaders of a stream, newest first. It places them on a timeline that runs from the start of the
// oldest claim until now.
func loadClaims(ctx context.Context, s *session, q params) (any, error) {
	claims, err := selectAll[claim](ctx, s, `SELECT writer, role, coalesce(client_addr, ''), node, first_term, last_term, moves,
       coalesce(first_entry_id, 0), coalesce(last_entry_id, 0),
       began, ended, coalesce(cause, ''), coalesce(detail, ''), now()
FROM walle.claims WHERE stream = `+literal(q.Get("stream"))+" ORDER BY first_term DESC")
	if len(claims) > 0 {
		placeClaims(claims)
	}
	return some(claims, err)
}

func placeClaims(claims []claim) {
	from := slices.MinFunc(claims, func(a, b claim) int { return a.Began.Compare(b.Began) }).Began
	whole := max(claims[0].Now.Sub(from), time.Millisecond)
	percent := func(d time.Duration) float64 { return 100 * float64(d) / float64(whole) }
	for i := range claims {
		c := &claims[i]
		c.Width = min(max(percent(c.end().Sub(c.Began)), leastWidth), 100)
		c.Left = min(percent(c.Began.Sub(from)), 100-c.Width)
	}
}
