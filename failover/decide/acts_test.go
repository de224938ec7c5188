package decide

import (
	"cmp"
	"time"

	"github.com/walle-log/walle/failover/wal"
)

// An act changes the model on one machine, or returns false if it cannot happen now.
type act struct {
	name string
	do   func(*world, *machine) bool
}

var supervisorActs = []act{
	{"follows", func(w *world, m *machine) bool {
		ok := m.next == Follow
		m.seal()
		m.startStandby(false)
		m.phase, m.meddled = following, false
		return ok
	}},
	{"founds", func(w *world, m *machine) bool {
		ok := m.next == Found && !w.claimed()
		w.stream, w.reserved = m.wal, 0
		return ok
	}},
	{"offers", func(w *world, m *machine) bool {
		if m.next != Offer || w.claimed() {
			return false
		}
		w.require(m.wal.upTo(w.stream.end()) == w.stream, "P6: the offered WAL does not continue the stream")
		w.stream = m.wal
		return true
	}},
	{"is rewound", func(w *world, m *machine) bool {
		ok := m.next == Rewind && w.claimed()
		w.replace(m, w.stream)
		return ok
	}},
	{"fails in a rewind", func(w *world, m *machine) bool {
		ok := m.next == Rewind
		m.Traces, m.invalid = Traces{Seal: Unsealed, WasPrimary: true, ShutDown: true}, true
		return ok
	}},
	{"is cloned", func(w *world, m *machine) bool {
		ok := m.next == Clone && w.backups[1] > 0
		w.replace(m, w.stream.upTo(w.backups[1]))
		return ok
	}},
	{"answers reads without WALLE", func(w *world, m *machine) bool {
		if m.phase != stopped || Readable(State{History: m.known.history(), End: m.known.end()}, w.inspect(m), m.led, false) != nil {
			return false
		}
		w.require(m.wal.has()&^w.stream.has() == 0, "P3: a server shows a commit that the stream lacks")
		m.startStandby(false)
		return true
	}},
	{"replays", func(w *world, m *machine) bool {
		ok := m.phase == following
		if m.wal.end() < w.backups[0] {
			m.phase, m.invalid = stopped, true
			return ok
		}
		m.wal, m.known = w.stream.upTo(m.wal.end()+recordSize), w.stream
		return ok
	}},
	{"is promoted", func(w *world, m *machine) bool {
		if m.phase != following || w.claimed() {
			return false
		}
		s := w.state()
		done, _ := CaughtUp(s, m.wal.end(), func(wal.Position) (uint32, error) { return recordSize, nil })
		w.require(m.wal == w.stream, "P4: a server was promoted before the last record")
		w.reserved = s.Reserve().Reserved
		w.require(w.used&(1<<w.reserved) == 0, "P5: two servers have the same timeline")
		w.used |= 1 << w.reserved
		m.phase, m.led, m.wal = promoted, w.reserved, m.wal.add(w.reserved, 0)
		m.Traces = Traces{Seal: Unsealed, WasPrimary: true}
		return done && !Yields{}.Yield(s, Standby{Name: w.name(m)}, nil) && spend(&w.left.promotions)
	}},
	{"ships", func(w *world, m *machine) bool {
		if m.phase < promoted {
			return false
		}
		w.stream = m.wal.upTo(w.stream.end() + recordSize)
		w.acked |= m.wal.upTo(w.state().Durable()).has()
		m.seal()
		m.phase, m.known = leading, w.stream
		return true
	}},
	{"commits", func(w *world, m *machine) bool {
		if m.phase != leading {
			return false
		}
		w.lastCommit++
		m.wal = m.wal.add(m.led, w.lastCommit)
		return spend(&w.left.commits)
	}},
	{"takes a backup", func(w *world, m *machine) bool {
		w.backups = [2]wal.Position{cmp.Or(w.backups[0], w.stream.end()), w.stream.end()}
		return m.phase == leading && m.wal == w.stream
	}},
	{"expires backups", func(w *world, m *machine) bool {
		if m.phase != leading || w.backups[0] == 0 {
			return false
		}
		horizon := w.stream.end() - recordSize
		needed := Keep(w.state().Backups, time.Unix(int64(horizon), 0))
		first := wal.Position(needed[0].WAL.First)
		w.require(first <= max(horizon, w.backups[0]), "P8: a time within --keep can no longer be restored")
		w.backups[0] = first
		return true
	}},
	{"crashes", func(w *world, m *machine) bool {
		ok := m.phase != stopped
		m.phase = stopped
		return ok && spend(&w.left.faults)
	}},
	{"hands over", func(w *world, m *machine) bool {
		ok := m.phase == leading && m.wal == w.stream
		m.phase, m.ShutDown = stopped, true
		return ok
	}},
}

var operatorActs = []act{
	{"runs plain PostgreSQL", byHand(func(w *world, m *machine) bool {
		m.Signal, m.OwnSignal, m.OtherStart = false, false, true
		return w.commitByHand(m)
	})},
	{"runs plain PostgreSQL until that crashes", byHand(func(w *world, m *machine) bool {
		ok := w.commitByHand(m)
		m.Signal, m.OwnSignal, m.OtherStart, m.ShutDown = false, false, true, false
		return ok
	})},
	{"runs single-user mode", byHand(func(w *world, m *machine) bool {
		m.Signal, m.OwnSignal = false, false
		return w.commitByHand(m)
	})},
	{"runs single-user mode until that crashes", byHand(func(w *world, m *machine) bool {
		ok := w.commitByHand(m)
		m.Signal, m.OwnSignal, m.ShutDown = false, false, false
		return ok
	})},
	{"gets an empty standby.signal", byHand(func(_ *world, m *machine) bool {
		m.Signal, m.OwnSignal, m.Handled, m.meddled = true, false, true, true
		return true
	})},
	{"gets its standby.signal back", byHand(func(_ *world, m *machine) bool {
		m.Signal, m.OwnSignal, m.Handled, m.meddled = true, true, true, true
		return m.Seal != NoSeal
	})},
	{"runs a stray standby", byHand(func(_ *world, m *machine) bool {
		m.startStandby(true)
		return m.Signal
	})},
	{"was left by release 0.4", byHand(func(_ *world, m *machine) bool {
		m.Seal, m.OwnSignal, m.known, m.led = NoSeal, false, "", 0
		return !m.meddled && !m.invalid
	})},
	{"loses member.json", byHand(func(w *world, m *machine) bool {
		m.Seal, m.member, m.invalid, m.known, m.led, m.meddled = NoSeal, false, false, "", 0, true
		return w.backups[1] > 0 // before that, it is an adoption
	})},
	{"is moved aside", byHand(func(w *world, m *machine) bool {
		w.plain &^= m.wal.has()
		*m = machine{}
		return true
	})},
	{"pauses failovers", func(w *world, m *machine) bool {
		w.pinned = w.name(m)
		return m.phase == leading && spend(&w.left.acts)
	}},
}

// byHand is for an act on a directory whose supervisor is stopped.
func byHand(do func(*world, *machine) bool) func(*world, *machine) bool {
	return func(w *world, m *machine) bool {
		return m.phase == stopped && m.member && spend(&w.left.acts) && do(w, m)
	}
}

func (w *world) commitByHand(m *machine) bool {
	w.lastCommit++
	w.plain |= 1 << w.lastCommit
	m.wal = m.wal.add(m.wal.timeline(), w.lastCommit)
	m.WasPrimary, m.ShutDown, m.meddled = true, true, true
	return !m.copied // a base backup does not start without its WAL
}
