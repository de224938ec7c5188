package slots

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// lag is a slot's confirmed position, and the end of its stream.
type lag struct{ confirmed, end logical.LSN }

// Current returns the position for pg_current_wal_lsn(), given the sessions of all nodes. Streams have no common end,
// but programs compare this position with slot positions to measure lag. So Current returns the greatest end that some
// slot has yet to reach, which ensures that no lagging slot appears to have caught up. If no slot lags, Current returns
// an end that all slots have reached.
func (m *Manager) Current(ctx context.Context, now *state.Snapshot, sessions []activity.Session) (logical.LSN, error) {
	lags, err := m.lags(ctx, now, sessions)
	if err != nil || len(lags) == 0 {
		return 0, err
	}
	var pending logical.LSN
	reached := logical.Unreachable
	for _, l := range lags {
		reached = min(reached, l.end)
		if l.confirmed < l.end {
			pending = max(pending, l.end)
		}
	}
	current := max(pending, reached)
	if current == logical.Unreachable || slices.ContainsFunc(lags, func(l lag) bool { return l.end != current }) {
		m.Session.Notice("WARNING", pgerror.Newf(pgerrcode.Warning,
			"position %v is not the end of every replication slot's stream", current.Vague()).
			WithDetail("Each stream has positions of its own. A slot that has caught up may seem to be behind.").
			WithHint("The column lag of walle.consumers is exact."))
	}
	return current, nil
}

// lags returns the lag of every slot whose position the role can see, in pg_replication_slots or in
// pg_stat_replication.
func (m *Manager) lags(ctx context.Context, now *state.Snapshot, sessions []activity.Session) ([]lag, error) {
	actor, err := m.Session.Identity()(now.Rights())
	if err != nil {
		return nil, err
	}
	users := streamers(sessions)
	kept := slices.DeleteFunc(consumerSlots(now, users), func(d state.Desc) bool {
		return !sees(actor, now, d) && !seesSession(actor, users[d.Name])
	})
	lags := make([]lag, len(kept))
	err = cluster.InParallel(ctx, len(kept), func(i int) { lags[i] = m.lagOf(ctx, now, kept[i]) })
	for _, s := range sessions {
		for _, t := range s.TemporarySlots {
			if seesSession(actor, s) {
				lags = append(lags, lag{logical.EndOf(t.Confirmed), m.end(ctx, now, t.Stream)})
			}
		}
	}
	return lags, err
}

func (m *Manager) lagOf(ctx context.Context, now *state.Snapshot, d state.Desc) lag {
	slot := m.describe(ctx, d)
	l := lag{logical.LSN(slot.Confirmed), m.end(ctx, now, d.Consumer.Stream)}
	// A lost slot never moves, and a sync worker's slot is about to disappear. Neither should distort the lag of the
	// others.
	noEnd := l.end == logical.Unreachable
	if slot.Lost && (noEnd || l.end <= l.confirmed) || noEnd && logical.IsSyncSlot(d.Name) {
		l.end = l.confirmed + 1
	}
	return l
}

// end returns the end of a stream, including every append that was answered before the call. If that end is unknown, it
// returns logical.Unreachable.
func (m *Manager) end(ctx context.Context, now *state.Snapshot, stream replication.StreamID) logical.LSN {
	d, exists := now.StreamByID(stream)
	if stream == 0 || !exists {
		return logical.Unreachable
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	commit, err := m.Cluster.Engine.ReadPoint(ctx, d.ID, d.Config)
	if err != nil {
		return logical.Unreachable
	}
	return logical.EndOf(commit)
}
