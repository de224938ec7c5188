package mover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// move is a stream that the Mover visits.
type move struct {
	id     replication.StreamID
	next   time.Time     // when to visit next; Mover.mu guards next and delay
	delay  backoff.Delay // between visits
	change change        // only the visit uses it
}

const (
	pauseMin = 20 * time.Millisecond
	pauseMax = 2 * time.Second
	// visitsAtOnce is how many streams are visited at a time. A visit mostly waits, up to a second for a node that hangs.
	visitsAtOnce = 256
)

// Run visits streams until ctx ends.
func (m *Mover) Run(ctx context.Context) {
	defer m.running.Wait()
	m.running.Go(func() { m.followCatalog(ctx) })
	for ctx.Err() == nil {
		due, wait := m.due()
		var visits errgroup.Group
		visits.SetLimit(visitsAtOnce)
		for _, mv := range due {
			visits.Go(func() error { m.visitOnce(ctx, mv); return nil })
		}
		_ = visits.Wait() // visits return no errors
		if len(due) > 0 {
			continue
		}
		select {
		case <-time.After(wait):
		case <-m.wake:
		case <-ctx.Done():
		}
	}
}

// followCatalog schedules the changed streams that concern this node, until ctx ends. It has its own goroutine, because
// a writer cannot wait for the visits under way.
func (m *Mover) followCatalog(ctx context.Context) {
	e := m.cfg.Engine
	for ctx.Err() == nil {
		for _, id := range m.cfg.Catalog.Changed.Take(ctx) {
			d, ok := m.cfg.Catalog.Snapshot().Describe(id)
			if ok && !d.IsRecovering() && (d.Config.Old != nil || e.Upkeep.IsOverdue(id) || e.Replicas.Hosts(id) || e.Replicas.HasCopy(id) || e.HasClaim(id)) {
				m.moveWriter(ctx, id)
				m.visitSoon(id)
			}
		}
	}
}

func (m *Mover) visitSoon(id replication.StreamID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.moves[id] == nil {
		m.moves[id] = &move{id: id}
	}
	m.moves[id].next, m.moves[id].delay = time.Time{}, backoff.Delay{Min: pauseMin, Max: pauseMax}
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// due returns the moves to visit now, and the time until the next of the remaining moves is due.
func (m *Mover) due() (due []*move, wait time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	wait = time.Hour
	for _, mv := range m.moves {
		if left := mv.next.Sub(now); left > 0 {
			wait = min(wait, left)
		} else {
			due = append(due, mv)
		}
	}
	// Sort, so that simulations are deterministic.
	slices.SortFunc(due, func(a, b *move) int { return cmp.Compare(a.id, b.id) })
	for _, mv := range due {
		// Add jitter. With equal pauses, two nodes whose claims have collided would collide again at each visit.
		pause := mv.delay.Next()
		mv.next = now.Add(pause - time.Duration(m.cfg.Random()%uint64(pause/8)))
	}
	return due, wait
}

// visitOnce visits a stream, and forgets it if nothing is left to do and it has not changed meanwhile.
func (m *Mover) visitOnce(ctx context.Context, mv *move) {
	d, ok := m.cfg.Catalog.Snapshot().Describe(mv.id)
	if ok && !m.visit(ctx, &mv.change, d) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now, ok := m.cfg.Catalog.Snapshot().Describe(mv.id)
	reopened := now.Backfill.Open && !d.Backfill.Open
	if !ok || now.Config.Number == d.Config.Number && !reopened {
		delete(m.moves, mv.id)
	}
}
