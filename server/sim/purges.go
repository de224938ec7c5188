package sim

import (
	"context"
	"log/slog"
	"time"

	"github.com/walle-log/walle/control/purge"
)

// A purge erases deleted data from a node's files. It cuts indexes and trims the logs of consumers, and no checker may
// notice a difference. Package storesim tests the purges of the store itself.

// purgedDisk has no files, and so nothing to rewrite.
type purgedDisk struct{ *disk }

func (purgedDisk) Purge(context.Context, func(string, uint64)) error { return nil }

// purgeOften asks for purges of all nodes, until the process closes or the faults end.
func (p *process) purgeOften(logger *slog.Logger) {
	w := p.host.world
	e, c := p.parts()
	random := w.chance(forPurges, uint64(p.host.index), uint64(p.life))
	purger := purge.Start(purge.Config{
		Self: p.host.self.ID, Catalog: c, Engine: e, Store: purgedDisk{p.disk}, Keys: p.keys, Dispatch: p.dispatch,
		Peers: p, Alive: p.reaches, Random: random.Uint64, Logger: logger,
	})
	defer purger.Close()
	purger.Register(&p.calls)
	for {
		select {
		case <-time.After(about(random, 2*time.Second)):
		case <-w.over:
			return
		case <-p.serving.Done():
			return
		}
		ctx, cancel := context.WithTimeout(p.serving, time.Second)
		_, _ = purger.PurgeAll(ctx, func(purge.NodeStatus) {}) // most purges fail during faults
		cancel()
	}
}
