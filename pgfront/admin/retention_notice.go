package admin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// ageText formats an age in the largest unit that fits into it.
func ageText(age time.Duration) string {
	unit, name := time.Second, "second"
	switch {
	case age >= 24*time.Hour:
		unit, name = 24*time.Hour, "day"
	case age >= time.Hour:
		unit, name = time.Hour, "hour"
	case age >= time.Minute:
		unit, name = time.Minute, "minute"
	}
	if age != unit {
		name += "s"
	}
	return fmt.Sprintf("%.6g %s", float64(age)/float64(unit), name)
}

// expiryTimeout limits how long findExpiry waits for a stream's entries. It is short because ALTER must be able to
// change the limits of a stream that has no majority, and so cannot be read.
const expiryTimeout = time.Second

// expiry describes the entries of a stream that already exceed its new retention limits.
type expiry struct {
	entries, of replication.EntryID
	held        bool   // the entries exceed the age limit, which waits for consumers with a hold
	archived    string // a sentence about the archived entries
	uncounted   bool   // the size limit could not be checked, or the stream could not be read
}

// findExpiry finds the entries that new limits would remove. It must be called before the limits change, because the
// trim follows at once.
func findExpiry(ctx context.Context, s Session, name string, r state.Retention) (x expiry) {
	if r.Age <= 0 && r.Bytes <= 0 {
		return x
	}
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	d, _, err := s.Cluster().Catalog.Stream(ctx, name)
	if err != nil || s.MustOwn(d) != nil { // the ALTER itself reports these errors
		return x
	}
	return measureExpiry(ctx, s, d, r)
}

// measureExpiry is findExpiry without the privilege check and the timeout.
func measureExpiry(ctx context.Context, s Session, d state.Desc, r state.Retention) (x expiry) {
	e := s.Cluster().Engine
	if r.Bytes > 0 && !d.Extent().Empty() { // only the store has the size of each object
		return expiry{uncounted: true, archived: fmt.Sprintf("The limit applies to the archived entries %d to %d, which take %s.",
			d.Archived.First, d.Archived.Last.ID, plural.Count(d.Archived.Bytes, "byte", "bytes"))}
	}
	b, err := e.Bounds(ctx, d.ID, d.Config)
	if err != nil || b.First > b.Commit {
		return expiry{uncounted: err != nil}
	}
	first := b.First
	if r.Age > 0 {
		all := engine.ReadRequest{Stream: d.ID, Config: d.Config, From: b.First, To: b.Commit}
		young, err := e.FirstSince(ctx, all, e.TimeOfDay(time.Now()).Add(-r.Age).UnixMicro())
		first, x.uncounted = max(first, young), err != nil
		for c := range s.Cluster().Catalog.Snapshot().ConsumersOf(d.ID) {
			x.held = x.held || c.Consumer.Hold
		}
	}
	if r.Bytes > 0 && !d.Archives() {
		within, err := e.Limits.FirstRetained(ctx, engine.RetainRequest{Stream: d.ID, Config: d.Config, Bytes: r.Bytes})
		_, hosted := e.Known(d.ID)
		x.held = x.held && within < first
		first, x.uncounted = max(first, within), x.uncounted || err != nil || !hosted
	}
	if last := min(first-1, d.Extent().Last.ID); b.First <= last {
		x.archived = fmt.Sprintf("That includes the archived entries %d to %d.", b.First, last)
	}
	x.entries, x.of = min(first, b.Commit+1)-b.First, b.Commit+1-b.First
	return x
}

// mayExpire reports whether a limit might remove entries of a stream right away. It always returns true for a role
// that can neither alter nor read the stream, which must not learn the age or size of the entries.
func mayExpire(ctx context.Context, s Session, stmt sql.Statement, d state.Desc, limit state.Retention) bool {
	// The outcome depends on the answer, so give a busy node more time.
	ctx, cancel := context.WithTimeout(ctx, 10*expiryTimeout)
	defer cancel()
	var needs rights.Privileges
	if s.MustOwn(d) != nil {
		needs = rights.Select
	}
	d, err := s.FindStream(ctx, stmt, sql.Name{Schema: "public", Name: d.Name}, needs)
	if err != nil {
		return true
	}
	x := measureExpiry(ctx, s, d, limit)
	unmeasured := limit.Bytes > 0 && d.Archives() && x.of > 0
	return x.entries > 0 || x.uncounted || unmeasured
}

func (x expiry) notice(s Session, stream string) {
	switch {
	case x.entries > 0 && x.held:
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion,
			"%d of the %d entries of stream \"%s\" are past the new retention", x.entries, x.of, stream).
			WithDetail("%s", strings.TrimSpace("They are deleted as far as the consumers with a hold have acknowledged them. "+x.archived)).
			WithFact("entries_expired", x.entries))
	case x.entries > 0:
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion,
			"the new limit deletes %d of the %d entries of stream \"%s\" now", x.entries, x.of, stream).
			WithDetail("%s", x.archived).WithFact("entries_expired", x.entries))
	case x.uncounted:
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion,
			"any entries of stream \"%s\" that are beyond the new limit are deleted now", stream).WithDetail("%s", x.archived))
	}
}
