package slots

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgcatalog"
)

// statusTimeout is how long List waits for the position of a slot.
const statusTimeout = time.Second

// List returns the rows of pg_replication_slots, given the sessions of all nodes.
func (m *Manager) List(ctx context.Context, now *state.Snapshot, sessions []activity.Session) ([]pgcatalog.Slot, error) {
	actor, err := m.Session.Identity()(now.Rights())
	if err != nil {
		return nil, err
	}
	users := streamers(sessions)
	kept := slices.DeleteFunc(consumerSlots(now, users), func(d state.Desc) bool { return !sees(actor, now, d) })
	list := make([]pgcatalog.Slot, len(kept))
	err = cluster.InParallel(ctx, len(kept), func(i int) {
		list[i] = m.describe(ctx, kept[i])
		list[i].PID = users[kept[i].Name].PID
	})
	return append(list, temporarySlots(actor, sessions)...), err
}

// consumerSlots returns the consumers that are replication slots. A consumer made with CREATE CONSUMER counts while a
// subscriber uses it.
func consumerSlots(now *state.Snapshot, users map[string]activity.Session) (list []state.Desc) {
	for d := range now.Consumers() {
		if d.Consumer.Plugin != "" || users[d.Name].Sender != nil {
			list = append(list, d)
		}
	}
	return list
}

// streamers returns the sessions that are streaming through permanent slots, by slot name.
func streamers(sessions []activity.Session) map[string]activity.Session {
	bySlot := make(map[string]activity.Session)
	for _, s := range sessions {
		if s.Sender != nil && !slices.ContainsFunc(s.TemporarySlots, s.Sender.Uses) {
			bySlot[s.Sender.Slot] = s
		}
	}
	return bySlot
}

func pluginOf(slot state.Desc) string { return cmp.Or(slot.Consumer.Plugin, logical.PgOutput) }

func (m *Manager) describe(ctx context.Context, d state.Desc) pgcatalog.Slot {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	slot := pgcatalog.Slot{Name: d.Name, Plugin: pluginOf(d)}
	if status, err := m.consumers().Status(ctx, d); err == nil {
		slot.Confirmed = uint64(logical.EndOf(status.Entry))
		slot.Lost = status.Lost || status.Recovered
	}
	return slot
}

func temporarySlots(actor *rights.Actor, sessions []activity.Session) (list []pgcatalog.Slot) {
	for _, s := range sessions {
		if !seesSession(actor, s) {
			continue
		}
		for _, t := range s.TemporarySlots {
			list = append(list, pgcatalog.Slot{Name: t.Name, Plugin: t.Plugin, Temporary: true, PID: s.PID,
				Confirmed: uint64(logical.EndOf(t.Confirmed))})
		}
	}
	return list
}

func seesSession(actor *rights.Actor, s activity.Session) bool {
	return actor.Has(rights.PgReadAllStats) || actor.Has(s.Role)
}

// Senders returns the rows of pg_stat_replication, given the sessions of all nodes.
func Senders(actor *rights.Actor, sessions []activity.Session) (list []pgcatalog.Sender) {
	for _, s := range sessions {
		if s.Sender == nil {
			continue
		}
		row := pgcatalog.Sender{PID: s.PID, User: s.User, Application: s.Application}
		if at := s.Sender; seesSession(actor, s) {
			row.Progress = &pgcatalog.SenderProgress{
				Client: s.Client, Started: s.Started, RepliedAt: at.RepliedAt, CatchingUp: at.CatchingUp,
				Sent: uint64(at.Sent), Written: uint64(at.Written), Flushed: uint64(at.Flushed), Applied: uint64(at.Applied),
			}
		}
		list = append(list, row)
	}
	return list
}
