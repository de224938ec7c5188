package slots

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgerror"
)

// CheckPublications returns an error unless the session can subscribe to these publications.
func (m *Manager) CheckPublications(ctx context.Context, names []string) error {
	name, err := logical.OnePublication(names)
	if err != nil {
		return err
	}
	stream, err := m.publication(ctx, name)
	if err != nil {
		return err
	}
	m.checked = stream.ID
	if warning := m.refillWarning(ctx, stream); warning != nil {
		m.Session.Notice("WARNING", warning)
	}
	return nil
}

// publication returns a stream, if the session may read it.
func (m *Manager) publication(ctx context.Context, name string) (state.Desc, error) {
	now, actor, err := m.fresh(ctx)
	if err != nil {
		return state.Desc{}, err
	}
	d, exists := now.Stream(name)
	if !exists || !seesStream(actor, d) {
		return d, errNoPublication(name)
	}
	return d, mayRead(actor, d)
}

// refillWarning returns a warning if the session is a subscription that may be about to fill its table from the stream a
// second time. Otherwise it returns nil. It looks for the slot with the session's name, because a subscription connects
// under its own name, which is usually also its slot's name. That is only a guess, and so no reason for an error: another
// subscription may have the same name, or the table may have been emptied.
func (m *Manager) refillWarning(ctx context.Context, stream state.Desc) *pgerror.Error {
	if !m.Session.IsSubscription() {
		return nil
	}
	slot, err := m.find(ctx, m.Session.Name())
	if err != nil || slot.Consumer.Stream == 0 {
		return nil
	}
	if slot.Consumer.Stream != stream.ID {
		return pgerror.Newf(pgerrcode.Warning,
			"a subscription that uses replication slot \"%s\" cannot change to stream \"%s\"", slot.Name, stream.Name).
			WithDetail("It stops, and PostgreSQL forgets that its table is filled.").
			WithHint("Set its former publication again with copy_data = false, or that table gets all entries again.")
	}
	// A subscription that is streaming only refreshes its publication, and its table stays filled.
	if _, active := streamers(m.Session.OfSameUser(ctx))[slot.Name]; active {
		return nil
	}
	confirmed := logical.LSN(m.describe(ctx, slot).Confirmed).Entry()
	if confirmed <= slot.Consumer.Start.Entry {
		return nil
	}
	return pgerror.Newf(pgerrcode.Warning,
		"replication slot \"%s\" has sent stream \"%s\" up to entry %d already", slot.Name, stream.Name, uint64(confirmed)).
		WithDetail("A table that this statement adds to the subscription gets those entries again, unless copy_data is false.")
}
