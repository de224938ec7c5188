package supervisor

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/wal"
)

// member keeps the directory's Membership. It is safe for concurrent use.
type member struct {
	in     *instance.Instance
	ledger *ledger.Ledger

	mu  sync.Mutex // guards the field now, and is held while that field is written to disk
	now instance.Membership
}

func (m *member) get() instance.Membership {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// update makes a change durable, together with the newest entry that is known (P9).
func (m *member) update(change func(*instance.Membership)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.now)
	m.now.Seen = m.ledger.Seen()
	return m.in.SetMembership(m.now)
}

// saw records a state of the stream, unless a later one is known.
func (m *member) saw(s decide.State) error {
	return m.update(func(now *instance.Membership) {
		if cmp.Or(cmp.Compare(s.Timeline(), now.History.Last().Timeline), cmp.Compare(s.End, now.End)) > 0 {
			now.History, now.End = s.History, s.End
		}
	})
}

// seal accepts the directory as it is, and puts the seal on it: the supervisor's own text in standby.signal. A
// promotion deletes that file, so the seal shows whether anyone else has written to the directory since (P12).
func (m *member) seal() error {
	if err := m.in.KeepStandby(); err != nil {
		return err
	}
	return m.update(func(now *instance.Membership) {
		now.Seal, now.SealedAt, now.Invalid = decide.Sealed, m.in.SignalChanged(), false
	})
}

// unseal must be called before the supervisor runs the directory as the primary of timeline t.
func (m *member) unseal(t wal.Timeline) error {
	return m.update(func(now *instance.Membership) { now.Seal, now.Led = decide.Unsealed, t })
}

// giveUp marks the directory as invalid before a rewind or a replacement, so that a crash leads to a clone (P10). A
// rewind and a replacement both wait for other machines first, so the inspection may be out of date, and giveUp checks
// the directory again.
func (m *member) giveUp(ctx context.Context) error {
	past, err := m.in.Past(ctx, m.get())
	if err != nil {
		return err
	}
	if past.Restarted || m.altered(ctx) || m.in.Running(ctx) {
		return errors.New("someone else has started PostgreSQL meanwhile")
	}
	return m.update(func(now *instance.Membership) { now.Seal, now.Invalid = decide.Unsealed, true })
}

func (m *member) altered(ctx context.Context) bool { return m.in.Traces(ctx, m.get()).Altered() }

// inspect describes the directory. It first stops a standby that someone else has started there, as Debian's service
// does at boot, since such a standby gets no WAL. A primary may have clients, so it is left alone.
func (m *member) inspect(ctx context.Context) (decide.Directory, error) {
	if m.get().Seen.Entry != 0 && m.in.Running(ctx) && !m.altered(ctx) {
		if err := m.in.StopStray(ctx); err != nil {
			return decide.Directory{}, err
		}
	}
	dir, err := m.in.Inspect(ctx)
	if err != nil && dir.Member && dir.Altered() {
		err = m.in.Refuse(errors.Join(decide.ErrAltered, err))
	}
	return dir, err
}
