package decide

import (
	"time"

	"github.com/walle-log/walle/failover/wal"
)

// This is a model of a stream, two machines and their operator. The supervisors in it take their decisions from the
// package, and PostgreSQL leaves the traces that the real one does. explore_test.go visits all its states.

// records is WAL. Each record has two bytes: its timeline, and a number that identifies a commit, or else zero.
type records string

const recordSize = 32

func (r records) count() int             { return len(r) / 2 }
func (r records) end() wal.Position      { return wal.Position(r.count() * recordSize) }
func (r records) timeline() wal.Timeline { return r.history().Last().Timeline }

func (r records) upTo(p wal.Position) records { return r[:min(len(r), int(p/recordSize*2))] }

func (r records) add(t wal.Timeline, commit byte) records {
	return r + records([]byte{byte(t), commit})
}

func (r records) history() (h wal.History) {
	for i := 0; i < len(r); i += 2 {
		if t := wal.Timeline(r[i]); t != h.Last().Timeline {
			h = append(h, wal.Branch{Timeline: t, Begin: r[:i].end()})
		}
	}
	return h
}

// commits has a bit for each commit.
type commits uint16

func (r records) commits() (all commits, last wal.Position) {
	for i := 1; i < len(r); i += 2 {
		if r[i] != 0 {
			all, last = all|1<<r[i], r[:i+1].end()
		}
	}
	return all, last
}

func (r records) has() commits {
	all, _ := r.commits()
	return all
}

type phase byte

const (
	stopped phase = iota
	following
	promoted // its timeline is not in the stream yet
	leading
)

type machine struct {
	Traces
	phase                   phase
	next                    Step // of a stopped machine, or "" if it is refused. check sets it
	wal, known              records
	led                     wal.Timeline
	member, invalid, copied bool
	meddled                 bool // the operator has done something that may justify a refusal
}

type world struct {
	stream     records
	reserved   wal.Timeline
	backups    [2]wal.Position // the oldest and the newest. A position also serves as a time and an entry's id
	pinned     string
	machines   [2]machine
	used       uint16  // a bit for each timeline that a server was promoted to
	acked      commits // under a supervisor
	plain      commits // made without one, and not given up by the operator
	lastCommit byte
	left       budget
	broken     string // a rule that the last act has broken
}

// budget limits the acts that make the world grow.
type budget struct{ promotions, commits, faults, acts int8 }

func spend(n *int8) bool {
	*n--
	return *n >= 0
}

func (w *world) require(ok bool, rule string) {
	if !ok {
		w.broken = rule
	}
}

func (w *world) state() State {
	s := State{Database: stream.Database, History: w.stream.history(), End: w.stream.end(), Reserved: w.reserved, Pinned: w.pinned}
	for _, p := range w.backups {
		if p > 0 {
			s.Backups = append(s.Backups, Backup{WAL: Range{int64(p), int64(p)}, Time: time.Unix(int64(p), 0)})
		}
	}
	return s
}

func (w *world) claimed() bool {
	return w.machines[0].phase >= promoted || w.machines[1].phase >= promoted
}

func (w *world) name(m *machine) string {
	if m == &w.machines[0] {
		return "a"
	}
	return "b"
}

func (w *world) inspect(m *machine) Directory {
	d := Directory{Traces: m.Traces, Empty: m.wal == "", Member: m.member, Invalid: m.invalid}
	d.Past.Restarted = m.member && (m.Seal != Sealed || m.Handled) && m.wal.has()&w.plain != 0
	if d.Empty || d.Invalid {
		return d
	}
	d.Database, d.Copied = stream.Database, m.copied
	if !d.Copied {
		d.History, d.End = m.wal.history(), m.wal.end()
		_, d.LastCommit = m.wal.commits()
	}
	common := Common(w.state(), d)
	d.Matches = common > 0 && common >= w.backups[0] && m.wal.upTo(common) == w.stream.upTo(common)
	return d
}

func (m *machine) seal() {
	m.Seal, m.Signal, m.OwnSignal, m.Handled, m.member, m.invalid = Sealed, true, true, false, true, false
}

func (m *machine) startStandby(byHand bool) {
	m.OtherStart, m.WasPrimary, m.ShutDown, m.copied = byHand, false, false, false
}

func (w *world) replace(m *machine, with records) {
	w.require(m.member || m.wal == "", "P9: a stranger's directory was rewound or replaced")
	*m = machine{wal: with, copied: true, known: m.known, led: m.led}
	m.seal()
}

// check returns a rule that the world breaks, or "".
func (w *world) check() string {
	w.require(w.acked == 0 || w.backups[1] > 0, "P1: a commit was acknowledged without a base backup")
	w.require(w.acked&^w.stream.has() == 0, "P1: the stream lacks an acknowledged commit")
	w.require(w.plain&w.stream.has() == 0, "P12: WAL of plain PostgreSQL got into the stream")
	w.require(w.plain&^(w.machines[0].wal.has()|w.machines[1].wal.has()) == 0, "P12: a commit of plain PostgreSQL was discarded")
	for i := range w.machines {
		m := &w.machines[i]
		w.require(m.phase != following || w.stream.upTo(m.wal.end()) == m.wal, "P3: a standby has WAL that the stream lacks")
		w.require(m.phase < promoted || w.pinned == "" || w.pinned == w.name(m), "a server took over during a pause")
		if m.phase == stopped {
			var err error
			m.next, err = Join(w.state(), w.inspect(m), stream.Major)
			w.require(err == nil || m.meddled, "a directory was refused without a reason")
		}
	}
	return w.broken
}
