package query

import (
	"context"
	"testing"

	"github.com/walle-log/walle/query/pgcatalog"
)

// slotSession counts the calls that consume a slot's changes.
type slotSession struct {
	*memSession
	pgcatalog.SessionSlots
	calls int
}

func (s *slotSession) SlotChanges(context.Context, pgcatalog.ChangesRequest) ([]pgcatalog.Change, error) {
	s.calls++
	return []pgcatalog.Change{{Data: "change"}}, nil
}

// A needless call would lose the entries that it consumes.
func TestSlotCalls(t *testing.T) {
	const changes = "pg_logical_slot_get_changes('slot', null, null)"
	for sql, want := range map[string]int{
		"select data from " + changes + " where not exists (select from t)":                      0,
		"select (select data from " + changes + " where length(data) > entry_id) from t":         1,
		"with c as not materialized (select * from " + changes + ") select a.data from c a, c b": 1,
		"select data from " + changes + ", (select from t where entry_id < 0) e":                 0,
		"select count(*) from " + changes + " having false":                                      0,
	} {
		env, session := memEnv(), &slotSession{memSession: newMemSession()}
		env.Session = session
		if got := ask(env, sql); got.err != nil || session.calls != want {
			t.Errorf("%s: %d calls, want %d\n%s", sql, session.calls, want, got)
		}
	}
}
