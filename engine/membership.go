package engine

import (
	"context"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Configure tells the engine the newest configuration of a stream whose members change. From then on all questions,
// reads and new claims use it, whichever configuration their callers know. An existing writer keeps its configuration
// until MoveClaim is called.
func (e *Engine) Configure(id replication.StreamID, config replication.Configuration) error {
	e.noteConfig(id, config)
	e.moveSuperseded(id)
	if err := e.node.Configure(id, config); err != nil {
		return e.failure("configure", id, err)
	}
	return nil
}

// noteConfig records a configuration if it is the newest. The configuration may be the first sign that this node gets
// of a recovery. In that case the node forgets the bounds that it knew, because the stream may give their ids to new
// entries.
func (e *Engine) noteConfig(id replication.StreamID, config replication.Configuration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	known := e.moved[id]
	if config.Number <= known.Number {
		return
	}
	e.moved[id] = config
	if config.Recovered > known.Recovered {
		e.Pins.recoveredLocked(id)
		delete(e.cache, id)
		delete(e.acked, id)
	}
}

// newest returns the newest configuration of a stream that this node knows. It returns config if the node knows no
// newer one.
func (e *Engine) newest(id replication.StreamID, config replication.Configuration) replication.Configuration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.newestLocked(id, config)
}

// Moved returns the number of the newest configuration that Configure has passed to the engine for a stream.
func (e *Engine) Moved(id replication.StreamID) replication.ConfigNumber {
	return e.newest(id, replication.Configuration{}).Number
}

// Recovered returns the Recovered field of the newest configuration that Configure has passed to the engine for a
// stream.
func (e *Engine) Recovered(id replication.StreamID) replication.ConfigNumber {
	return e.newest(id, replication.Configuration{}).Recovered
}

func (e *Engine) newestLocked(id replication.StreamID, config replication.Configuration) replication.Configuration {
	if moved := e.moved[id]; moved.Number > config.Number {
		return moved
	}
	return config
}

// HasClaim reports whether a session of this node is the stream's writer, as far as this node knows.
func (e *Engine) HasClaim(id replication.StreamID) bool {
	e.mu.Lock()
	c := e.claims[id]
	e.mu.Unlock()
	return c != nil && c.Err() == nil
}

// Waiting reports whether this node's writer of a stream waits for a majority, to commit appends or to renew its lease.
// It also returns the last committed entry.
func (e *Engine) Waiting(id replication.StreamID) (commit replication.EntryID, waiting bool) {
	e.mu.Lock()
	c := e.claims[id]
	e.mu.Unlock()
	if c == nil {
		return 0, false
	}
	commit = c.Commit()
	return commit, commit+1 < c.Next() || e.cfg.Clock.Now() >= c.writer.Status().RenewalDue
}

// MoveClaim moves the stream's writer on this node, if there is one, to the newest configuration. A
// majority of the old and of the new members should know that configuration: appends wait while the
// writer takes a new term.
func (e *Engine) MoveClaim(id replication.StreamID) {
	e.mu.Lock()
	c, config := e.claims[id], e.moved[id]
	e.mu.Unlock()
	if c != nil && config.Number > 0 {
		c.writer.Configure(config)
	}
}

// moveSuperseded passes the newest configuration to the claims that a newer claim has replaced. Such a claim learns
// only from a member that it is fenced, and all members of its old configuration may have left.
func (e *Engine) moveSuperseded(id replication.StreamID) {
	e.mu.Lock()
	claims, config := slices.Clone(e.superseded[id]), e.moved[id]
	e.mu.Unlock()
	for _, c := range claims {
		if config.Number > 0 {
			c.writer.Configure(config)
		}
	}
}

// Reports asks all nodes that have a replica of a stream about it.
func (e *Engine) Reports(ctx context.Context, id replication.StreamID, config replication.Configuration) map[replication.NodeID]replication.Report {
	return e.reports(ctx, id, e.newest(id, config))
}

// ReportsOf asks some nodes about their replicas of a stream, whether they are members or not.
func (e *Engine) ReportsOf(ctx context.Context, id replication.StreamID, config replication.Configuration, nodes []replication.NodeID) map[replication.NodeID]replication.Report {
	return e.reports(ctx, id, replication.Configuration{Number: e.newest(id, config).Number, Members: nodes})
}

func (e *Engine) reports(ctx context.Context, id replication.StreamID, config replication.Configuration) map[replication.NodeID]replication.Report {
	reports := make(map[replication.NodeID]replication.Report)
	for n, a := range e.ask(ctx, id, config, replication.Probe{}, true) {
		if s, ok := a.Msg.(replication.Status); ok {
			reports[n] = replication.Report{Config: a.Config, Status: s}
		}
	}
	return reports
}

// Forget discards what this node has heard about which entries of a stream exist, so that the next read asks again.
// Call it when the last entries may be lost.
func (e *Engine) Forget(id replication.StreamID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.cache, id)
	delete(e.acked, id)
}

// dropClaims ends the claims on a dropped stream.
func (e *Engine) dropClaims(id replication.StreamID) {
	e.mu.Lock()
	claims := e.superseded[id]
	if claim := e.claims[id]; claim != nil {
		claims = append(claims, claim)
	}
	delete(e.claims, id)
	delete(e.superseded, id)
	e.mu.Unlock()
	for _, claim := range claims {
		claim.deleted.Store(true)
		claim.writer.Drop()
	}
}

// forgetDropped removes all that the engine remembers of a dropped stream.
func (e *Engine) forgetDropped(id replication.StreamID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.cache, id)
	delete(e.acked, id)
	delete(e.moved, id)
	delete(e.sources, id)
	e.Pins.streams.Delete(id)
}
