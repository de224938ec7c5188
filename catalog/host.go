package catalog

import (
	"errors"
	"slices"

	"github.com/walle-log/walle/catalog/state"
)

// host makes this node's engine match d, which is a stream of s. It passes the stream's configuration to the engine,
// and creates a replica if the node is a member. Package control/mover handles the replicas of former members.
func (c *Catalog) host(s *state.Snapshot, d state.Desc) error {
	e, self := c.cfg.Engine, c.cfg.Self.ID
	if d.Recovery.Voids(self) {
		if err := e.Replicas.Void(d.ID, d.Config.Recovered); err != nil {
			return err
		}
	}
	if d.IsRecovering() {
		return e.Replicas.Freeze(d.ID)
	}
	if d.Config.Number > 1 {
		if err := errors.Join(e.Configure(d.ID, d.Config), e.SetSources(d.ID, s.Sources(d))); err != nil {
			return err
		}
	}
	if !d.Config.Has(self) {
		return nil
	}
	if d.Consumer != nil { // acknowledgements must work on a nearly full disk, since trims may wait for them
		e.UseReserve(d.ID)
	}
	if d.Archived != nil && slices.Contains(d.Recovery.Survivors, self) {
		return e.Tiers.HostSurvivor(d.ID, d.Config, d.Archived.Join)
	}
	return e.Replicas.Host(d.ID, d.Config)
}
