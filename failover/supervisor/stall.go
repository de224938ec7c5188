package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/wal"
)

var errRejected = errors.New("PostgreSQL rejects the stream's WAL")

// watchReplay reports a standby as stalled if it stops short of the stream's last whole record (P11). It fails with
// errRejected if PostgreSQL rejects the WAL, and cloning the directory may help.
func (s *supervisor) watchReplay(r *run) error {
	defer s.status.setStall(nil)
	var stall decide.Stall
	for sleep(r.ctx, time.Second) {
		state, err := r.ledger.State(r.ctx)
		if err != nil {
			continue // watch reports it
		}
		replay := r.observe(state, stall.Last.Position)
		if r.promoted.Load() {
			break
		}
		stall = stall.Next(replay)
		s.status.setReplay(replay.AtEnd, stall.Rejects())
		if replay.Busy && s.isNeeded(r.ctx) {
			r.unblock(r.ctx)
		}
		switch {
		case replay.Stands && r.awaitsAbandoned(state.History, replay.Position):
			return errors.New("restarting PostgreSQL, which waits for the rest of a record that the last primary never completed")
		case replay.Full:
			s.status.setStall(errors.New("the replay stands still, and the disk is full"))
		case stall.Rejects():
			if newest := state.NewestBackup(); s.member.get().ReplacedAt != newest {
				return errors.Join(fmt.Errorf("%w after %s, so the directory will be cloned", errRejected, replay.Position),
					s.member.update(func(m *instance.Membership) { m.ReplacedAt = newest }))
			}
			s.status.setStall(fmt.Errorf("%w after %s, even in a new clone: see its log. "+
				"The directory will be cloned again after the next base backup", errRejected, replay.Position))
		case stall.Lasts():
			s.status.setStall(fmt.Errorf("the replay has stood still at %s for over a minute: "+
				"it is paused, waits for a query, or hangs", replay.Position))
		default:
			s.status.setStall(nil)
		}
	}
	return nil
}

// isNeeded reports whether the database has no primary, and only this standby's lag keeps it from campaigning.
func (s *supervisor) isNeeded(ctx context.Context) bool {
	me, state := s.status.standing()
	return me.Obstacle(state) == decide.FarBehind && state.Admits(s.Name) && len(s.status.readyStandbys()) == 0 && s.ledger.Vacant(ctx)
}

// awaitsAbandoned reports whether the standby is at the end of a timeline, and was sent the beginning of a record that
// the timeline never completed. If that piece ends at a segment's end, only a restart makes the standby drop it (P4).
func (r *run) awaitsAbandoned(h wal.History, replayed wal.Position) bool {
	t := h.At(replayed - 1)
	next, ended := h.After(t)
	return ended && next.Begin == replayed && r.fed.Sent(t) > replayed
}

// observe compares a standby with a state that was read just before.
func (r *run) observe(state decide.State, previous wal.Position) (replay decide.Replay) {
	ctx, cancel := context.WithTimeout(r.ctx, minSilence)
	defer cancel()
	replay.Opened, replay.Closed = r.fed.Connections()
	var err error
	if replay.Position, _, err = r.Position(ctx); err != nil {
		if replay.Opened == 0 { // it is replaying its own files, and nothing shows how far it has got
			return replay
		}
		replay.Position = r.fed.Replayed()
	}
	if replay.Position == previous { // a replay that is moving needs no further checks
		done, _ := r.caughtUp(ctx, state, replay.Position) // it also fails if the standby is ahead of the stream
		replay.AtEnd, replay.Stands = done, !done
	}
	if replay.Stands {
		replay.Busy, replay.Full = err == nil && r.Busy(ctx), r.in.WAL(state.SegmentSize).Full()
	}
	return replay
}
