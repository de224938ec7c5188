package supervisor

import (
	"errors"
	"fmt"

	"github.com/walle-log/walle/failover/decide"
)

func (s *supervisor) staleSlots(state decide.State) ([]string, error) {
	if !decide.StaleSlots(state, s.member.get().Led) {
		return nil, nil
	}
	return s.in.LogicalSlots()
}

// checkSlots fails if a running standby has stale logical slots. The slots are dropped after a restart, because
// the standby may not admit a session that could drop them.
func (s *supervisor) checkSlots(state decide.State) error {
	stale, err := s.staleSlots(state)
	if len(stale) > 0 {
		return fmt.Errorf("restarting PostgreSQL to drop the logical replication slots %q", stale)
	}
	return err
}

// dropStaleSlots drops the stale logical slots. The server must be stopped.
func (s *supervisor) dropStaleSlots(state decide.State) error {
	stale, err := s.staleSlots(state)
	for _, name := range stale {
		err = errors.Join(err, s.in.DropSlot(name))
	}
	if len(stale) > 0 && err == nil {
		s.status.warn(aboutSlots, fmt.Sprintf("dropped the logical replication slots %q, which could skip the changes "+
			"of a later primary: synchronize their subscribers again", stale))
	}
	return err
}
