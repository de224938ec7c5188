package pgfront

import (
	"github.com/walle-log/walle/pgfront/access"
)

// watchCatalog puts changes of rights, and a drain of this node, in force for what goes on already, until stop is closed.
func (s *Server) watchCatalog(stop <-chan struct{}) {
	for recovered := s.cfg.Engine.Pins.Recoveries(); ; {
		replaced := s.cfg.Catalog.Watch()
		now := s.cfg.Catalog.Snapshot().Rights()
		changed, drained := s.access.Set(now), s.isDrained()
		if changed {
			s.shares.forgetDropped(now)
			s.cluster.Usage.Local.ForgetDropped(now)
			for _, session := range s.sessionsNow() {
				if _, exists := now.ByOID(session.access.SignedIn); !exists {
					session.life.expel(access.ErrRoleGone)
				}
			}
		}
		if changed || drained {
			s.watchers.check(drained)
		}
		select {
		case <-replaced:
		case <-recovered:
			recovered = s.cfg.Engine.Pins.Recoveries()
			s.access.Wake()
		case <-stop:
			return
		}
	}
}
