package queue

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

var seeds = flag.Uint64("seeds", 200, "how many worlds TestModel runs")

// TestModel fails if a queue loses an entry, delivers one early, out of order or after it is finished, or miscounts
// them, under takeovers, trims, restores, recoveries and jumps of the clock.
func TestModel(t *testing.T) {
	for seed := range *seeds {
		m := newModel(t, seed)
		for range 400 {
			m.step()
		}
		m.drain()
	}
}

// modelJob is what the model knows of an entry. It knows nothing of cursors, lanes or stretches.
type modelJob struct {
	Entry
	finishedIn int  // the number of that record; 0 if it is unfinished
	doubtful   bool // that record was lost, so it may come again
	wasDue     bool // by some clock since it was appended
}

type modelReceipt struct {
	id    replication.EntryID
	token uint64
}

type model struct {
	*testing.T
	*rand.Rand
	seed    uint64
	options state.Workers
	limits  Limits
	calm    bool // no entries and no records are lost, so the totals are exact

	jobs     []modelJob
	first    replication.EntryID
	receipts []modelReceipt
	q        *Queue
	survey   *Survey
	records  [][]byte // from the last snapshot on
	written  int

	backup     []byte
	backupJobs []modelJob
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{T: t, Rand: rand.New(rand.NewPCG(seed, 1)), seed: seed, first: 1, calm: seed%2 == 0}
	m.options = state.Workers{Ordered: seed%5 < 2, Retries: state.Retries{Timeout: 30 * time.Second,
		MaxAttempts: 1 + m.IntN(5), Delay: time.Second, MaxDelay: time.Minute, For: time.Duration(m.IntN(2)) * time.Minute}}
	if seed%5 > 2 {
		m.options.Due = 1
	}
	m.limits = Limits{Items: 4 << m.IntN(4), Bytes: 1 << 20, Followers: m.IntN(12), PerKey: 1 + m.IntN(4),
		Cancelled: 16, Stretches: 2 + m.IntN(8), Stretch: 1 + m.IntN(8), Soon: 1 + m.IntN(3)}
	m.q = m.fold(nil)
	m.q.Now.Wall = 1e15
	m.commit(true)
	return m
}

func (m *model) check(ok bool, format string, args ...any) {
	if !ok {
		m.Fatalf("seed %d: "+format, append([]any{m.seed}, args...)...)
	}
}

func (m *model) tail() replication.EntryID { return replication.EntryID(len(m.jobs)) }

// isOpen reports whether an entry must still be delivered.
func (m *model) isOpen(j modelJob) bool { return !j.Excluded && j.finishedIn == 0 && j.ID >= m.first }

func (m *model) finish(ids ...replication.EntryID) {
	for _, id := range ids {
		m.jobs[id-1].finishedIn, m.jobs[id-1].doubtful = m.written+1, false
	}
}

func (m *model) step() {
	m.elapse(time.Second)
	switch n := m.IntN(100); {
	case n < 25:
		m.append()
	case n < 50:
		m.receive(1 + m.IntN(4))
	case n < 80:
		m.settle()
	case n < 85:
		m.cancel()
	case n < 92:
		m.control()
	case n < 96 || m.calm:
		m.resume(m.fold(m.records), m.tail())
	default:
		m.lose()
	}
	if m.q.Decided() || m.IntN(2) == 0 {
		m.commit(m.IntN(30) == 0)
	}
}

func (m *model) elapse(d time.Duration) {
	m.q.Now.Wall += d.Microseconds()
	m.q.elapse(d)
	for i := range m.jobs {
		m.jobs[i].wasDue = m.jobs[i].wasDue || m.jobs[i].Due <= m.q.Now.Wall
	}
}

func (m *model) append() {
	for range 1 + m.IntN(2) {
		e := Entry{ID: m.tail() + 1, Excluded: m.IntN(8) == 0}
		if m.options.Ordered {
			e.Key = []byte{byte(m.IntN(1 + m.IntN(5)))}
		}
		if now := m.q.Now.Wall; m.options.Due != 0 {
			e.Due = []int64{0, now - m.Int64N(50e6), now + m.Int64N(20e6), now + m.Int64N(300e6), 1e15 + 200e6}[m.IntN(5)]
		}
		m.jobs = append(m.jobs, modelJob{Entry: e})
	}
}

// fill does what a dispatcher does. A survey ends in a later step than the one in which it begins.
func (m *model) fill(wanted int) {
	q := m.q
	recorded := q.Needed()
	q.Trim(m.first)
	m.check(q.Needed() == recorded, "a trim has moved the needed entry from %d to %d", recorded, q.Needed())
	if q.Needed() < m.first {
		q.SkipTrimmed()
		m.check(q.Needed() >= m.first, "it still needs entry %d", q.Needed())
	}
	for s, ok := q.NextSearch(); ok && s.From >= m.first && m.IntN(8) > 0; s, ok = q.NextSearch() {
		if m.IntN(2) == 0 { // it is cut short
			s.To = min(s.To, s.From-1+replication.EntryID(m.IntN(4)))
		}
		var ids []replication.EntryID
		for _, j := range m.jobs[s.From-1 : s.To] {
			if !j.Excluded && string(j.Key) == s.Key && len(ids) < s.Limit {
				ids = append(ids, j.ID)
			}
		}
		q.Found(s, ids)
	}
	for q.Supply() < wanted && q.Cursor() < m.tail() && !q.Full() {
		q.Pass(m.jobs[q.Cursor()].Entry)
	}
	if m.survey != nil {
		q.Surveyed(m.survey)
	}
	q.Release(wanted)
	if m.survey = q.NextSurvey(); m.survey != nil {
		for _, j := range m.jobs[m.survey.From-1 : m.survey.To] {
			m.survey.Add(j.Entry)
		}
	}
}

func (m *model) receive(limit int) []Delivery {
	m.fill(limit + 1)
	token := m.Uint64()
	batch := m.q.Receive(Worker{Token: token, Session: []uint32{0, anna.Session, ben.Session}[token%3]}, limit)
	for _, d := range batch {
		j, flow := m.jobs[d.ID-1], m.q.Flow
		m.check(!j.Excluded && j.wasDue && (j.finishedIn == 0 || j.doubtful), "%+v is delivered", j)
		m.check(flow.Paused == 0 && (flow.MaxInFlight == 0 || m.q.Count(InFlight) <= flow.MaxInFlight), "%+v is exceeded", flow)
		m.check(d.Alone || m.q.Retries.For > 0 || d.Attempt < m.q.Retries.MaxAttempts || m.q.items[d.ID].timeouts == 0, "%+v breaks W9", d)
		overtaken := func(o modelJob) bool { return m.options.Ordered && m.isOpen(o) && o.Key[0] == j.Key[0] }
		m.check(!slices.ContainsFunc(m.jobs[:d.ID-1], overtaken), "%+v overtakes an entry of its key", j)
		m.receipts = append(m.receipts, modelReceipt{d.ID, token})
	}
	return batch
}

func (m *model) settle() {
	for n := m.IntN(4); n > 0 && len(m.receipts) > 0; n-- {
		i, verb := m.IntN(len(m.receipts)), m.IntN(12)
		r := m.receipts[i]
		m.receipts = slices.Delete(m.receipts, i, i+1)
		it, _ := m.q.Find(r.id, r.token)
		if verb > 3 {
			it, _ = m.q.FindFinished(r.id, r.token)
		}
		switch {
		case it == nil, verb == 0:
		case verb == 1:
			m.q.Retry(it, GrowingDelay, "failed")
		case verb == 2:
			m.q.Postpone(it, time.Duration(m.IntN(3))*time.Minute)
		case verb == 3:
			m.q.Park(it, "hopeless")
		default:
			m.q.Ack(it)
			m.finish(r.id)
		}
	}
}

func (m *model) cancel() {
	for n := 3; n > 0 && m.tail() >= m.first; n-- {
		j := m.jobs[len(m.jobs)-1-m.IntN(min(20, int(m.tail()+1-m.first)))]
		out := slices.Contains(m.q.IDs(InFlight), j.ID)
		ids, ok := m.q.Cancel([]Entry{j.Entry})
		m.check(!ok || j.doubtful || (len(ids) == 1) == (m.isOpen(j) && !out), "to cancel %+v returns %v", j, ids)
		m.finish(ids...)
		if out && m.IntN(2) == 0 {
			m.finish(m.q.CancelInFlight([]Entry{j.Entry})...)
		}
	}
}

func (m *model) control() {
	switch q := m.q; m.IntN(6) {
	case 0:
		m.finish(q.Skip(q.IDs(Parked))...)
	case 1:
		q.Hasten(q.IDs(Delayed))
	case 2:
		q.Flow = []state.Flow{{}, {}, {MaxInFlight: 2}, {Paused: state.On}}[m.IntN(4)]
	case 3:
		m.backup, m.backupJobs = m.fold(m.records).Record(true), slices.Clone(m.jobs)
	case 4:
		q.Now.Wall += m.Int64N(200e6) - 100e6
		for _, id := range q.IDs(Delayed) { // delays do not follow the wall clock
			m.jobs[id-1].wasDue = true
		}
	default:
		q.Unpark(q.IDs(Parked))
	}
}

// lose trims the stream, recovers it, restores it, or recovers the consumer's log without one of its records.
func (m *model) lose() {
	shorter := func() replication.EntryID {
		return max(m.first-1, m.tail()-min(m.tail(), replication.EntryID(m.IntN(12))))
	}
	switch n := m.IntN(4); {
	case n == 0:
		m.first = min(m.tail()+1, max(m.first, m.q.Position()+replication.EntryID(m.IntN(12))))
		return
	case n == 1 && m.backup != nil && len(m.backupJobs) >= int(m.first):
		q, err := Restore(m.options, m.backup, m.limits)
		m.check(err == nil, "restore: %v", err)
		m.jobs = slices.Clone(m.backupJobs)
		for _, id := range q.IDs(Delayed) {
			m.jobs[id-1].wasDue = true
		}
		q.Recall()
		m.resume(q, shorter())
	case n == 2 && len(m.records) > 2:
		m.salvage(1 + m.IntN(len(m.records)-2))
	default:
		m.resume(m.fold(m.records), shorter())
	}
	m.receipts = nil
}

func (m *model) salvage(gap int) {
	q := m.fold(m.records[:gap])
	for _, id := range q.IDs(Delayed) {
		m.jobs[id-1].wasDue = true
	}
	for _, r := range slices.Backward(m.records[gap+1:]) {
		m.check(q.Salvage(r, true) == nil, "a record is malformed")
	}
	q.Advance(m.fold(m.records).Position())
	for i, j := range m.jobs {
		m.jobs[i].doubtful = j.doubtful || j.finishedIn == m.written-len(m.records)+1+gap
	}
	m.resume(q, m.tail())
}

func (m *model) fold(records [][]byte) *Queue {
	q := New(m.options, 0, m.limits)
	for _, r := range records {
		err := q.Fold(r, true)
		m.check(err == nil, "fold: %v", err)
	}
	return q
}

func (m *model) resume(q *Queue, surviving replication.EntryID) {
	q.Now.Wall = m.q.Now.Wall
	q.Resume(surviving)
	m.q, m.survey, m.jobs = q, nil, m.jobs[:surviving]
	m.commit(true)
}

func (m *model) commit(snapshot bool) {
	if snapshot {
		m.records = nil
	}
	m.records, m.written = append(m.records, m.q.Record(snapshot)), m.written+1
	m.q.StartTimeouts()
	open, first := 0, replication.EntryID(math.MaxInt64)
	for _, j := range m.jobs {
		if m.isOpen(j) {
			open, first = open+1, min(first, j.ID)
		} else if it := m.q.items[j.ID]; (it != nil && it.Cancelled) || (j.Excluded && j.ID > m.q.Cursor()) {
			open++
		}
	}
	m.check(m.q.Position() < first, "the position has passed entry %d", first)
	counted := len(m.jobs) - m.q.Backlog().Finished
	m.check(!m.calm || m.q.Count(Seeking) > 0 || counted == open, "%d entries are unfinished, and it counts %d", open, counted)
	m.check(len(m.q.items) <= m.limits.Items && m.q.agenda.stretches.Len() <= m.limits.Stretches+2, "it exceeds its limits")
}

// drain demands that a worker can finish all entries, and that nothing is left of them.
func (m *model) drain() {
	m.q.Flow = state.Flow{}
	for round := 0; m.q.Position() < m.tail(); round++ {
		m.check(round < 2000, "it stays at entry %d", m.q.Position())
		m.elapse(time.Minute)
		m.q.SkipTrimmed()
		m.q.Unpark(m.q.IDs(Parked))
		for _, d := range m.receive(10) {
			m.q.Ack(m.q.items[d.ID])
			m.finish(d.ID)
		}
		m.commit(false)
	}
	q := m.q
	m.check(q.followers == 0 && q.agenda.remembered == 0 && q.behind == [phases]int{} && q.Supply() == 0, "%+v is left", q)
}
