package logical

import "github.com/walle-log/walle/replication"

// This is a model of a new subscription, after PostgreSQL's tablesync.c and the main loop of its worker.c. A step is
// what a worker or a node does between two points at which another could come in. The publisher's decisions are those
// of this package, and the steps of package slots around them are modelled.

const modelEntries = 3

// tableState is pg_subscription_rel.srsubstate.
type tableState uint8

const (
	uncopied tableState = iota
	copied
	syncDone
	ready
)

type phase uint8

const (
	absent    phase = iota
	launched        // a sync worker has connected by now
	awaiting        // a sync worker waits for its goal; an apply worker waits for the end of the sync
	released        // a sync worker has its goal, or has seen that there is no apply worker
	streaming       // START_REPLICATION has been answered
	stopped         // a sync worker is done in shared memory, and has sent CopyDone
	accepted        // the publisher has answered that
	dropped         // the sync worker has dropped its slot
)

// worker is what a worker and its sender lose when they end.
type worker struct {
	phase    phase
	received LSN                 // last_received
	sent     replication.EntryID // the last entry that it has got, or after which it began
}

type applyWorker struct {
	worker
	lastCommit LSN // becomes the origin with its next commit that writes
	sawDoneAt  LSN // its copy of a sync worker's shared state, if that was done
}

type syncWorker struct {
	worker
	hasGoal        bool // CATCHUP
	goal           LSN  // relstate_lsn: first its start, then its goal, and then where it has stopped
	probes         int  // how many messages of the probe are still to come
	from, reported LSN  // see Sender
	interrupted    bool // its slot has changed since it connected
}

type subscription struct {
	apply applyWorker
	sync  syncWorker

	// What PostgreSQL has committed.
	table                   tableState
	doneAt                  LSN
	applyOrigin, syncOrigin LSN
	rows                    replication.EntryID // the table has the entries up to this one
	wrong                   bool                // a row was skipped or doubled

	// What the cluster has.
	commit, confirmed replication.EntryID
	used              bool // the subscription's own slot
	syncSlot, bound   bool // the sync's slot exists, and has a stream
}

// variant says which protections the publisher lacks, and what else may happen.
type variant struct {
	noProbe, noInterruption bool
	// kills: an operator may terminate an apply worker that waits for the sync. Such a worker does not use its
	// connection, so no failure of the publisher ends it.
	kills bool
	// lateRace: the successor of a terminated worker may run between a sync worker's last row and its commit.
	lateRace bool
}

type step struct {
	name     string
	fault    bool
	possible func(subscription) bool
	do       func(*subscription)
}

func (v variant) steps() []step {
	applying := func(p phase) func(subscription) bool {
		return func(s subscription) bool { return s.apply.phase == p && (v.lateRace || s.sync.phase < stopped) }
	}
	syncing := func(p phase) func(subscription) bool { return func(s subscription) bool { return s.sync.phase == p } }
	always := func(subscription) bool { return true }
	return []step{
		{"an entry is appended", false, always, func(s *subscription) { s.commit = min(s.commit+1, modelEntries) }},
		{"PostgreSQL restarts", true, always, func(s *subscription) { s.apply, s.sync = applyWorker{}, syncWorker{} }},

		{"apply is launched", false, applying(absent), func(s *subscription) { s.apply.phase = launched }},
		{"apply starts to stream", false, applying(launched), v.startApply},
		{"apply gets a keepalive", false, applying(streaming), func(s *subscription) { s.apply.keepalive() }},
		{"apply gets an entry", false, applying(streaming), (*subscription).applyEntry},
		{"apply is idle", false, applying(streaming), func(s *subscription) { s.visitTable(s.apply.received) }},
		{"apply's feedback is stored", false, always, func(s *subscription) { s.confirmed = max(s.confirmed, s.apply.received.Entry()) }},
		{"apply ends its wait", false, func(s subscription) bool { return s.apply.phase == awaiting && s.sync.phase == absent },
			func(s *subscription) { s.apply.phase = streaming }},
		{"apply ends", true, func(s subscription) bool { return s.apply.phase != awaiting || v.kills },
			func(s *subscription) { s.apply = applyWorker{} }},

		{"sync copies", false, syncing(launched), (*subscription).copyTable},
		{"sync ends its wait", false,
			func(s subscription) bool {
				return s.sync.phase == awaiting && (s.sync.hasGoal || s.apply.phase == absent)
			},
			func(s *subscription) { s.sync.phase = released }},
		{"sync starts to stream", false, syncing(released), v.startSync},
		{"sync gets a keepalive", false, syncing(streaming), (*subscription).syncKeepalive},
		{"sync gets a transaction", false, syncing(streaming), (*subscription).syncTransaction},
		{"sync is idle", false, syncing(streaming), func(s *subscription) {
			s.sync.reported = s.sync.received
			s.sync.stopIfAt(s.sync.received)
		}},
		{"the publisher checks the hand-over", false, syncing(stopped), (*subscription).checkHandOver},
		{"sync drops its slot", false, syncing(accepted), func(s *subscription) { s.sync.phase, s.syncSlot, s.bound = dropped, false, false }},
		{"sync commits", false, syncing(dropped), func(s *subscription) { s.table, s.doneAt, s.sync = syncDone, s.sync.goal, syncWorker{} }},
		{"sync ends", true, always, func(s *subscription) { s.sync = syncWorker{} }},
	}
}

func (w *worker) keepalive() { w.received = max(w.received, EndOf(w.sent)) }

func (w *worker) nextEntry() replication.EntryID {
	w.sent++
	at, _ := new(pgOutput).commitSpan(w.sent)
	w.received = max(w.received, at)
	return w.sent
}

func (s *subscription) insert(e replication.EntryID) {
	s.wrong = s.wrong || e != s.rows+1
	s.rows = e
}

func (v variant) startApply(s *subscription) {
	stream := Stream{History: History{Stream: 1}, First: 1, Commit: s.commit}
	slot := Slot{History: stream.History, Confirmed: s.confirmed, Unused: !s.used, New: !s.used, Resends: s.confirmed > 0}
	after, err := slot.Resume(stream, s.applyOrigin)
	if err != nil {
		s.apply = applyWorker{}
		return
	}
	if !v.noInterruption && slot.InterruptsSyncs(s.applyOrigin, after) && s.syncSlot {
		s.sync.interrupted, s.syncSlot = s.sync.phase != absent, s.bound
	}
	s.used, s.apply.worker = true, worker{streaming, s.applyOrigin, after}
}

func (s *subscription) applyEntry() {
	if s.apply.sent == s.commit {
		return
	}
	e := s.apply.nextEntry()
	s.apply.lastCommit = EndOf(e)
	if s.table == ready || s.table == syncDone && s.doneAt <= commitOf(e) {
		s.insert(e)
		s.applyOrigin = EndOf(e)
	}
	s.visitTable(EndOf(e))
}

// visitTable is process_syncing_tables_for_apply.
func (s *subscription) visitTable(at LSN) {
	switch doneAt := max(s.doneAt, s.apply.sawDoneAt); {
	case s.table == ready:
	case doneAt != 0:
		if at >= doneAt && s.sync.phase == absent {
			s.table, s.applyOrigin = ready, max(s.applyOrigin, s.apply.lastCommit)
		}
	case s.sync.phase == absent:
		s.sync.phase = launched
	case s.sync.phase >= stopped:
		s.apply.sawDoneAt = s.sync.goal
	case s.sync.phase >= awaiting && !s.sync.hasGoal:
		s.sync.hasGoal, s.sync.goal, s.apply.phase = true, max(s.sync.goal, at), awaiting
	}
}

// copyTable is LogicalRepSyncTableStart. The copy has no rows.
func (s *subscription) copyTable() {
	if s.table == uncopied {
		s.table, s.syncOrigin, s.syncSlot = copied, SyncOrigin, true
	}
	s.sync.phase, s.sync.goal = awaiting, s.syncOrigin
}

func (v variant) startSync(s *subscription) {
	refused := s.sync.interrupted || !s.syncSlot && !v.noInterruption
	s.syncSlot, s.bound = true, true
	if refused {
		s.sync = syncWorker{}
		return
	}
	s.sync.worker = worker{streaming, s.syncOrigin, s.syncOrigin.Entry()}
	if !v.noProbe && s.sync.sent < s.commit {
		s.sync.from, s.sync.probes = s.syncOrigin, 2
	}
}

func (s *subscription) syncKeepalive() {
	switch w := &s.sync; w.probes {
	case 1:
		w.probes, w.received, w.reported = 0, w.from+1, w.from+1
	case 0:
		w.keepalive()
		w.reported = w.received
	}
}

func (s *subscription) syncTransaction() {
	switch w := &s.sync; {
	case w.probes == 2:
		w.probes--
		w.stopIfAt(w.from)
	case w.probes == 0 && w.sent < s.commit:
		s.insert(w.nextEntry())
		s.syncOrigin = EndOf(w.sent)
		w.stopIfAt(s.syncOrigin)
	}
}

// stopIfAt is process_syncing_tables_for_sync.
func (w *syncWorker) stopIfAt(at LSN) {
	if w.hasGoal && at >= w.goal {
		w.phase, w.goal = stopped, at
	}
}

func (s *subscription) checkHandOver() {
	sender := Sender{SyncFrom: s.sync.from, reported: s.sync.reported}
	s.sync.phase = accepted
	if s.sync.interrupted || sender.checkHandOver() != nil {
		s.sync = syncWorker{}
	}
}
