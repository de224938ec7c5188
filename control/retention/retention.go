package retention

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/timetable"
	"github.com/walle-log/walle/replication"
)

// Config configures a Trimmer. All fields are required. Archive may be nil if the cluster never has an archive.
type Config struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Archive *archive.Service
	Quotas  *quota.Keeper
	Self    replication.NodeID
	Alive   func(replication.NodeID) bool // whether a node is this one or connected to it
	Every   time.Duration                 // between two passes
	Random  func() uint64
	Logger  *slog.Logger
}

// Trimmer trims the streams on one node by their retention.
type Trimmer struct {
	cfg   Config
	scale *scale
}

// New returns a Trimmer that does nothing until Run.
func New(cfg Config) *Trimmer {
	return &Trimmer{cfg, &scale{engine: cfg.Engine, turn: make(chan struct{}, 1)}}
}

// Run trims streams until ctx ends.
func (t *Trimmer) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { t.runPasses(ctx) })
	running.Go(func() { t.trimLimited(ctx) })
	running.Go(func() { t.runRelief(ctx) })
	running.Wait()
}

// trimLimited trims the streams whose limits or holds have changed, without waiting for a pass, until ctx ends.
func (t *Trimmer) trimLimited(ctx context.Context) {
	for ctx.Err() == nil {
		ids := t.cfg.Catalog.Limited.Take(ctx)
		timetable.Run(ctx, len(ids), t.cfg.Every/16, trimsAtOnce, func(i int) {
			if d, ok := t.cfg.Catalog.Snapshot().StreamByID(ids[i]); ok {
				// Trim exactly, because ALTER STREAM has told its client which entries will be deleted.
				t.trimOrLog(ctx, d, exactly)
			}
		})
	}
}

// precision says whether a stream that is only just beyond its limits is trimmed.
type precision int

const (
	withSlack precision = iota // such a stream is left for a later pass
	exactly
)

func (t *Trimmer) trimOrLog(ctx context.Context, d state.Desc, how precision) {
	err := t.trimStream(ctx, d, how)
	// KindTrimmed only means that another member was faster.
	if err != nil && ctx.Err() == nil && engine.KindOf(err) != engine.KindTrimmed {
		t.cfg.Logger.Info("old entries of a stream are not trimmed yet", "stream", d.Name, "reason", err)
	}
}

// trimStream trims a stream by the Retention of d. The two limits are applied separately, since only the age waits
// for consumers.
func (t *Trimmer) trimStream(ctx context.Context, d state.Desc, how precision) error {
	bySize := t.trimBy(ctx, d, state.Retention{Bytes: d.Retention.Bytes}, how)
	return errors.Join(bySize, t.trimBy(ctx, d, state.Retention{Age: d.Retention.Age}, how))
}

// trimBy trims a stream by one of the limits of d.
//
// A pass over all streams can take minutes, so d may be outdated, and a trim cannot be undone. After it has chosen the
// entries, trimBy therefore checks in a fresh catalog that the limits are unchanged, that no new consumer holds the
// entries (hold.go), and that no recovery has reassigned their ids.
func (t *Trimmer) trimBy(ctx context.Context, d state.Desc, limit state.Retention, how precision) error {
	first, err := t.firstWithin(ctx, d, limit, how)
	var asked holders
	if first > 0 && limit.Age > 0 {
		asked = holdersOf(t.cfg.Catalog.Snapshot(), d.ID)
		first, err = t.firstHeld(ctx, d, asked, first)
	}
	if first == 0 {
		return err
	}
	s, err := t.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	now, ok := s.StreamByID(d.ID)
	if !ok || now.Retention != d.Retention || now.Archives() != d.Archives() || now.IsRecovering() || now.Config.Recovered != d.Config.Recovered ||
		limit.Age > 0 && !holdersOf(s, d.ID).among(asked) {
		return nil // the next pass uses the new description
	}
	t.cfg.Engine.Pins.NoteExpired(d.ID, now.Config, first)
	_, err = t.cfg.Engine.Trim(ctx, engine.TrimRequest{Stream: d.ID, Config: now.Config, First: first})
	return err
}
