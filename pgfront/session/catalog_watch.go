package session

import "github.com/walle-log/walle/catalog/rights"

// WatchCatalog applies changes of rights, and a drain of this node, to the sessions and claims that already exist. It
// runs until stop is closed. After each change it calls the function expel with the new rights, to end the sessions of
// dropped roles.
func (n *Node) WatchCatalog(stop <-chan struct{}, expel func(*rights.State)) {
	for recovered := n.cfg.Engine.Pins.Recoveries(); ; {
		replaced := n.cfg.Catalog.Watch()
		now := n.cfg.Catalog.Snapshot().Rights()
		changed, drained := n.access.Set(now), n.IsDrained()
		if changed {
			n.shares.forgetDropped(now)
			n.cluster.Usage.Local.ForgetDropped(now)
			expel(now)
		}
		if changed || drained {
			n.watchers.check(drained)
		}
		select {
		case <-replaced:
		case <-recovered:
			recovered = n.cfg.Engine.Pins.Recoveries()
			n.access.Wake()
		case <-stop:
			return
		}
	}
}
