// Package slots keeps replication slots as consumers, and reads streams through them. Package logical has the protocol.
//
// CREATE_REPLICATION_SLOT names no stream, so a new slot has none, and is before all entries. Its first use binds it
// to a stream for good. The exception is the slot of CREATE SUBSCRIPTION. It is bound at once, because the subscriber
// has already asked for its publication.
//
// Using a slot claims its consumer, and the subscriber's feedback acknowledges entries. So any node can serve any
// slot. A temporary slot is different: it lives in its session, and is not a consumer.
//
// Start at Manager.Stream.
//
// To test it: go test ./pgfront/slots ./pgfront ./sqltests
package slots

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/activity"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Session is the session that uses slots.
type Session interface {
	// Identity returns who the session acts as now.
	Identity() Identity
	// Name is what walle.consumers shows as the reader.
	Name() string
	// IsSubscription reports whether the client is a PostgreSQL server.
	IsSubscription() bool
	// OfSameUser lists the sessions on all nodes that have the same user as this session.
	OfSameUser(context.Context) []activity.Session
	// Codec writes values as the session's settings say.
	Codec() *datum.Codec
	// Notice sends a "NOTICE" or a "WARNING", if the client wants it.
	Notice(severity string, e *pgerror.Error)
	// Reserve waits for the memory to send an entry of this size, and gives back what was reserved before.
	Reserve(ctx context.Context, size int) error
	// CountRead counts the data of entries that the session has read.
	CountRead(bytes int)
	// Lender returns the lender of the memory for the pages of the session's scans.
	Lender() engine.Lender
	// OID returns the OID of a stream's table.
	OID(replication.StreamID) datum.OID
	// MayServe returns an error if this node must not hold claims. Any goroutine may call it.
	MayServe() error
}

// Identity returns the session's role as an actor in a given state of the rights. Any goroutine may call it.
type Identity func(*rights.State) (*rights.Actor, error)

// Manager gives one session access to replication slots. Only the session's goroutine may call its methods, except
// for Activity.
type Manager struct {
	Cluster *cluster.View
	Session Session

	checked replication.StreamID // the stream that last passed CheckPublications; Create clears it
	// atConnect is the catalog as of the subscriber's connection, or of its last creation of a slot. Stream uses it to
	// detect an interrupted table sync (see interrupt.go), and sets it to nil.
	atConnect *state.Snapshot

	mu        sync.Mutex // guards the following fields, including the values in the map
	temporary map[string]*temporarySlot
	sending   *sending // nil unless Stream runs
}

// temporarySlot is a slot that ends with its session. It does not keep entries from being trimmed, because nothing
// would release them if the node crashed.
type temporarySlot struct {
	logical.Slot
	plugin  string
	created time.Time
}

const (
	// maxTemporary is how many temporary slots a session may have.
	maxTemporary = 16
	// lease is how long a slot stays active after its node has died. A subscriber tries again after five seconds.
	lease = 3 * time.Second
	// quorumTimeout is how long a majority may take to answer.
	quorumTimeout = 5 * time.Second
)

func (m *Manager) consumers() consumer.Service {
	return consumer.Service{Catalog: m.Cluster.Catalog, Engine: m.Cluster.Engine}
}

// fresh returns a catalog with all changes up to now, and the session's role. It returns an error unless that role may
// use slots.
func (m *Manager) fresh(ctx context.Context) (*state.Snapshot, *rights.Actor, error) {
	var now *state.Snapshot
	err := within(ctx, state.Desc{ID: replication.SystemStream}, func(ctx context.Context) (err error) {
		now, err = m.Cluster.Catalog.Refresh(ctx)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	actor, err := m.Session.Identity().replicator(now)
	return now, actor, err
}

// within runs the given function, which needs a majority of d's replicas. It gives up after quorumTimeout.
func within(ctx context.Context, d state.Desc, call func(context.Context) error) error {
	bounded, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	err := call(bounded)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return d.Ref().Named(&engine.Error{Op: "check", Stream: d.ID, Kind: engine.KindNoQuorum})
	}
	return err
}

// Create creates a slot that is positioned before all entries. CREATE SUBSCRIPTION calls CheckPublications just before. In
// that case the slot is bound to the checked stream at once, and keeps its entries from being trimmed, because the
// subscription may be enabled much later.
func (m *Manager) Create(ctx context.Context, c logical.CreateSlot) error {
	checked := m.checked
	m.checked = 0
	return m.consumers().Catalog.Preparations.RetryMarked(ctx, nil, func() error { return m.create(ctx, c, checked) })
}

func (m *Manager) create(ctx context.Context, c logical.CreateSlot, checked replication.StreamID) error {
	now, actor, err := m.fresh(ctx)
	if err == nil {
		err = errors.Join(logical.CheckSlotName(c.Slot), logical.CheckPlugin(c.Plugin))
	}
	if err != nil {
		return err
	}
	if _, exists := now.Consumer(c.Slot); exists || m.findTemporary(c.Slot) != nil {
		return errExists(c.Slot)
	}
	if c.Temporary {
		return m.createTemporary(c)
	}
	req := consumer.CreateRequest{
		CreateRequest: state.CreateRequest{Name: c.Slot, Owner: actor.Role.OID, Options: state.Options{Lease: lease}},
		Hold:          true, Plugin: c.Plugin,
	}
	if stream, exists := now.StreamByID(checked); checked != 0 && exists && mayRead(actor, stream) == nil {
		req.Stream, req.From = stream, consumer.First
	}
	_, _, err = m.consumers().Create(ctx, req)
	if engine.KindOf(err) == engine.KindExists {
		return errExists(c.Slot)
	}
	if m.atConnect != nil {
		m.atConnect = m.Cluster.Catalog.Snapshot()
	}
	return err
}

func (m *Manager) createTemporary(c logical.CreateSlot) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.temporary) == maxTemporary {
		return pgerror.Newf(pgerrcode.ConfigurationLimitExceeded,
			"a session cannot have more than %d temporary replication slots", maxTemporary)
	}
	if m.temporary == nil {
		m.temporary = make(map[string]*temporarySlot)
	}
	m.temporary[c.Slot] = &temporarySlot{Slot: logical.Slot{Name: c.Slot}, plugin: c.Plugin,
		created: m.Cluster.Engine.TimeOfDay(time.Now())}
	return nil
}

func (m *Manager) findTemporary(name string) *temporarySlot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.temporary[name]
}

// Drop drops a slot that is not active. If c.Wait is set, Drop waits until the slot is no longer active.
func (m *Manager) Drop(ctx context.Context, c logical.DropSlot) error {
	if m.findTemporary(c.Slot) != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.temporary, c.Slot)
		return nil
	}
	d, err := m.find(ctx, c.Slot)
	if err != nil {
		return err
	}
	reader, err := m.claim(ctx, d, c.Wait)
	switch {
	case err == nil:
		defer release(ctx, reader)
	case !isLost(err): // a lost slot cannot be claimed by any session, so it is safe to drop without a claim
		return describe(d.Name, err)
	}
	return describe(d.Name, m.Cluster.Catalog.Statements.DropConsumer(ctx, d.Name, func(now state.Desc) error {
		if now.ID != d.ID {
			return errNoSlot(d.Name)
		}
		return nil
	}))
}

// Check returns an error unless a slot exists, and the session may use it.
func (m *Manager) Check(ctx context.Context, name string) error {
	if m.findTemporary(name) != nil {
		return nil
	}
	_, err := m.find(ctx, name)
	return err
}

// find returns the consumer that is a slot, if the session may use it.
func (m *Manager) find(ctx context.Context, name string) (state.Desc, error) {
	now, actor, err := m.fresh(ctx)
	if err != nil {
		return state.Desc{}, err
	}
	d, exists := now.Consumer(name)
	if !exists || !sees(actor, now, d) {
		return d, errNoSlot(name)
	}
	return d, mayUse(actor, now, d)
}

const (
	// claimGrace is how long a slot may take to be released by a session whose client has just left.
	claimGrace = 300 * time.Millisecond
	claimPause = 50 * time.Millisecond
)

// claim claims the consumer of a slot. If the slot is active, claim either waits or fails with KindHeld, depending on
// the parameter wait.
func (m *Manager) claim(ctx context.Context, d state.Desc, wait bool) (reader *consumer.Reader, err error) {
	req := engine.ClaimRequest{Mode: engine.NoWait, Writer: m.Session.Name()}
	for began := time.Now(); ; {
		err = within(ctx, d, func(ctx context.Context) (err error) {
			reader, err = m.consumers().Claim(ctx, d.Name, req)
			return err
		})
		// The slot was dropped and recreated meanwhile, so the claimed consumer is not the one whose rights were checked.
		if err == nil && reader.Log().ID != d.ID {
			release(ctx, reader)
			return nil, errNoSlot(d.Name)
		}
		if engine.KindOf(err) != engine.KindHeld || !wait && time.Since(began) > claimGrace {
			return reader, err
		}
		select {
		case <-time.After(min(claimPause+time.Since(began)/4, time.Second)):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// release frees a slot at once, however its use has ended: no subscriber relies on the lease.
func release(ctx context.Context, reader *consumer.Reader) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if reader.Release(ctx) != nil {
		reader.Drop()
	}
}
