package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/pgfront/slots"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// slotsSession is a session as package slots sees it.
type slotsSession struct{ *Session }

func (s slotsSession) Notice(severity string, e *pgerror.Error) { s.out.Notice(severity, e) }
func (s slotsSession) OID(id replication.StreamID) query.OID    { return StreamOID(id) }

func (s slotsSession) Name() string {
	return datum.TruncateName(cmp.Or(s.settings.Get("application_name"), s.user))
}

// IsSubscription reports whether the client is a PostgreSQL subscription. It recognizes one by two parameters that
// PostgreSQL sets on each connection to a publisher.
func (s slotsSession) IsSubscription() bool {
	return s.settings.Get("search_path") == "" && s.settings.Get("extra_float_digits") == "3"
}

func (s slotsSession) OfSameUser(ctx context.Context) []activity.Session {
	user := s.currentName()
	return slices.DeleteFunc(s.liveSessions(ctx), func(other activity.Session) bool { return other.User != user })
}

func (s slotsSession) Identity() slots.Identity {
	user, role := s.access.SignedIn, s.access.Role()
	return func(now *rights.State) (*rights.Actor, error) { return access.ActAs(now, user, role) }
}

func (s slotsSession) Reserve(ctx context.Context, size int) error {
	s.reserved.Release()
	return s.reserved.holdOutput(ctx, size)
}

func (s slotsSession) MayServe() error {
	if s.node.IsDrained() {
		return failure.ErrDrained(s.node.cfg.Node)
	}
	return nil
}

// The following methods implement pgcatalog.SessionSlots for QuerySession.

func (q *QuerySession) CheckPublications(ctx context.Context, names []string) error {
	if !q.session.replicates {
		return nil
	}
	return q.session.slots.CheckPublications(ctx, names)
}

func (q *QuerySession) Slots(ctx context.Context) ([]pgcatalog.Slot, error) {
	s := q.session
	now, err := systemSession{s}.ConfirmedCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return s.slots.List(ctx, now, s.liveSessions(ctx))
}

func (q *QuerySession) CurrentLSN(ctx context.Context) (pgcatalog.CurrentLSN, error) {
	s := q.session
	now, err := systemSession{s}.KnownCatalog(ctx)
	if err != nil {
		return pgcatalog.CurrentLSN{}, err
	}
	end, err := s.slots.Current(ctx, now, s.liveSessions(ctx))
	return pgcatalog.CurrentLSN{Shown: uint64(end.Vague()), End: uint64(end)}, err
}

func (q *QuerySession) Senders(ctx context.Context) ([]pgcatalog.Sender, error) {
	actor, err := q.session.access.Actor()
	if err != nil {
		return nil, err
	}
	return slots.Senders(actor, q.session.liveSessions(ctx)), nil
}

// liveSessions lists the sessions of all nodes that are connected to this one, since a subscriber may be on any of
// them.
func (s *Session) liveSessions(ctx context.Context) []activity.Session {
	now := s.node.cfg.Catalog.Snapshot()
	nodes := slices.DeleteFunc(slices.Clone(now.Nodes()), func(n state.Node) bool { return !s.node.cfg.Alive(n.ID) })
	list, unreachable := s.node.activity.List(ctx, nodes)
	s.warnUnreachable(unreachable, "its subscribers are not listed")
	return list
}

func (q *QuerySession) CreateSlot(ctx context.Context, name, plugin string, temporary bool) (uint64, error) {
	return uint64(logical.Origin), q.session.changeSlot("pg_create_logical_replication_slot", name, func() error {
		return q.session.slots.Create(ctx, logical.CreateSlot{Slot: name, Plugin: plugin, Temporary: temporary})
	})
}

func (q *QuerySession) DropSlot(ctx context.Context, name string) error {
	return q.session.changeSlot("pg_drop_replication_slot", name, func() error {
		return q.session.slots.Drop(ctx, logical.DropSlot{Slot: name})
	})
}

func (q *QuerySession) AdvanceSlot(ctx context.Context, name string, to uint64) (uint64, error) {
	var at logical.LSN
	err := q.session.changeSlot("pg_replication_slot_advance", name, func() (err error) {
		at, err = q.session.slots.Advance(ctx, name, logical.LSN(to))
		return err
	})
	return uint64(at), err
}

// SlotChanges reads a slot's changes. Even a peek needs the right to change slots, because it binds a new slot.
func (q *QuerySession) SlotChanges(ctx context.Context, req pgcatalog.ChangesRequest) ([]pgcatalog.Change, error) {
	if err := q.session.mayChangeSlots(); err != nil {
		return nil, err
	}
	if req.Confirm {
		q.session.slotChanges++
	}
	return q.session.slots.Changes(ctx, req)
}

// changeSlot runs the callback of a SQL function that modifies a slot. It applies the checks of a writing statement,
// and writes such a statement's audit line.
func (s *Session) changeSlot(function, slot string, change func() error) error {
	err := s.mayChangeSlots()
	if err == nil {
		s.slotChanges++
		err = change()
	}
	return s.audit.Slot(function, slot, err)
}

func (s slotsSession) CountRead(bytes int) { s.meter.read(bytes) }

func (s *Session) mayChangeSlots() error {
	if s.settings.ReadOnly() {
		return pgerror.Newf(pgerrcode.ReadOnlySQLTransaction, "cannot use a replication slot in a read-only transaction")
	}
	return nil
}
