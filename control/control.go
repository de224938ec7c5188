package control

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/archiver"
	"github.com/walle-log/walle/control/enforcer"
	"github.com/walle-log/walle/control/mover"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/control/recovery"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/control/retention"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Config configures the jobs of a node. Catalog, Engine, Meta, Self and Random are required.
type Config struct {
	Catalog *catalog.Catalog
	Engine  *engine.Engine
	Meta    catalog.Meta
	Self    replication.NodeID
	Random  func() uint64
	Logger  *slog.Logger
	// Alive reports whether a node is this one or connected to it. If Alive is nil, all nodes count as alive.
	Alive func(replication.NodeID) bool
	// Links returns a channel that is closed when Alive may have changed. If Links is nil, no change is signalled.
	Links func() <-chan struct{}
	// RetainEvery is the interval of retention; 0 is 3 minutes.
	RetainEvery time.Duration
	// Archive may be nil if the cluster will never have an archive.
	Archive      *archive.Service
	ArchiveScale archiver.Scale
	// Ask queries a node of another cluster. If Ask is nil, other clusters cannot be reached.
	Ask remote.Ask
}

func (c *Config) complete() error {
	if c.Catalog == nil || c.Engine == nil || c.Meta == nil || c.Self == 0 || c.Random == nil {
		return errors.New("control: Catalog, Engine, Meta, Self and Random are required")
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Alive == nil {
		c.Alive = func(replication.NodeID) bool { return true }
	}
	if c.Links == nil {
		c.Links = func() <-chan struct{} { return nil }
	}
	if c.RetainEvery == 0 {
		c.RetainEvery = 3 * time.Minute
	}
	if c.Ask == nil {
		c.Ask = func(context.Context, string) (uint64, []state.Node, error) {
			return 0, nil, errors.New("this node does not ask other clusters")
		}
	}
	return nil
}

// Jobs are the running jobs of one node.
type Jobs struct {
	Remote *remote.Clusters
	Quotas *quota.Keeper

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start starts all jobs. Close them before the catalog.
func Start(cfg Config) (*Jobs, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	clusters, err := remote.New(remote.Config{Self: cfg.Self, Catalog: cfg.Catalog, Meta: cfg.Meta, Ask: cfg.Ask, Logger: cfg.Logger})
	if err != nil {
		return nil, err
	}
	moves := mover.Config{
		Catalog: cfg.Catalog, Engine: cfg.Engine, Self: cfg.Self,
		Alive: cfg.Alive, Links: cfg.Links, Random: cfg.Random, Logger: cfg.Logger,
	}
	recoverer := recovery.New(recovery.Config{
		Catalog: cfg.Catalog, Engine: cfg.Engine, Archive: cfg.Archive, Self: cfg.Self, Alive: cfg.Alive, Logger: cfg.Logger,
	})
	quotas := &quota.Keeper{Catalog: cfg.Catalog, Engine: cfg.Engine, Alive: cfg.Alive}
	trimmer := retention.New(retention.Config{
		Catalog: cfg.Catalog, Engine: cfg.Engine, Archive: cfg.Archive, Self: cfg.Self,
		Alive: cfg.Alive, Every: cfg.RetainEvery, Quotas: quotas, Random: cfg.Random, Logger: cfg.Logger,
	})
	archiving := archiver.New(archiver.Config{
		Catalog: cfg.Catalog, Engine: cfg.Engine, Archive: cfg.Archive, Self: cfg.Self,
		Alive: cfg.Alive, Random: cfg.Random, Logger: cfg.Logger, Scale: cfg.ArchiveScale,
	})

	ctx, stop := context.WithCancel(context.Background())
	j := &Jobs{Remote: clusters, Quotas: quotas, stop: stop}
	for _, run := range []func(context.Context){
		mover.NewPlanner(moves).Run, mover.New(moves).Run, recoverer.Run, trimmer.Run, archiving.Run, clusters.Run, quotas.Run,
		enforcer.Enforcer{Catalog: cfg.Catalog, Random: cfg.Random, Logger: cfg.Logger}.Run,
	} {
		j.running.Go(func() { run(ctx) })
	}
	return j, nil
}

// Close stops the jobs, and waits for them.
func (j *Jobs) Close() {
	j.stop()
	j.running.Wait()
}
