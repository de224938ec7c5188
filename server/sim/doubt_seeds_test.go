package sim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

var doubtSeedsFlag = flag.Uint64("doubts", 6, "how many seeds TestDoubtSeeds runs")

// TestDoubtSeeds fails if a sender doubles, reorders or drops the rows of a broken pipe, or acknowledges them on the entries
// of another session. In TestSeeds, each payload names its statement. Here many sessions send equal rows.
func TestDoubtSeeds(t *testing.T) {
	total := make(map[habit]tally)
	for seed := uint64(1); seed <= *doubtSeedsFlag && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withShared(t, 4*time.Millisecond, func(s *sharing) {
				shippers := s.shipDuringFailovers(seed)
				if err := checkShipments(shippers, s.committed(3)); err != nil {
					s.Fatal(err)
				}
				for _, sh := range shippers {
					total[sh.habit] = total[sh.habit].plus(sh.sent)
					if got := (tally{}).plus(sh.sent); sh.numbered && seed%2 == 1 && got.unknown+got.refused > 0 {
						s.Errorf("a session of n%d with numbers of its own has had failures: %+v", sh.node+1, got)
					}
				}
			})
		})
	}
	for _, h := range habits {
		t.Logf("%+v: %+v", h, total[h])
	}
}

// habit is how a session appends. None repeats a request.
type habit struct {
	depth    int  // how many requests it sends before it waits
	mixed    bool // some of its rows equal those of other sessions, and some are skipped
	numbered bool // it draws its payloads from the counter
}

var habits = []habit{
	{depth: 1}, {depth: 4}, {depth: 1, mixed: true}, {depth: 4, mixed: true}, {depth: 1, numbered: true}, {depth: 4, numbered: true},
}

// firstNumber is above the payloads that all sessions use.
const firstNumber = 100

type shipper struct {
	habit
	node  int
	sent  []*shipment
	drawn []sequencer.Request // for its next burst, if it is numbered
}

// shipment is a request with its outcome.
type shipment struct {
	rows   []payload // those that are not skipped
	result sequencer.Result
	took   time.Duration
	at     replication.EntryID // one of its entries; 0 if there is none, or the log does not tell
}

// commonRow is what several sessions send. The key of skippedRow always has an entry.
var commonRow, skippedRow = payload{statement: 1}, payload{statement: keyCount}

// shipDuringFailovers lets sessions on all nodes append in bursts. In each burst, something happens to the sequencer.
func (s *sharing) shipDuringFailovers(seed uint64) (shippers []*shipper) {
	r := rand.New(rand.NewPCG(seed, 0))
	for node := range s.nodes {
		for _, h := range habits {
			shippers = append(shippers, &shipper{habit: h, node: node})
		}
	}
	s.setNext(firstNumber)
	for range 3 {
		s.elapse(roundTrip)
		for _, sh := range shippers {
			if sh.numbered && seed%2 == 0 { // so that sessions draw equal numbers
				s.setNext(firstNumber)
			}
			for sh.numbered && len(sh.drawn) < burstRounds*sh.depth {
				sh.drawn = append(sh.drawn, s.numbered(sh.node, 1+r.IntN(2)))
			}
		}
		for node := range s.nodes {
			s.append(node, s.rows(sequencer.SkipKnown, sharedRow(s.desc.Schema, skippedRow, 0))) // opens its pipe
		}
		var working sync.WaitGroup
		for i, sh := range shippers {
			r := rand.New(rand.NewPCG(r.Uint64(), 0))
			working.Go(func() { sh.burst(s, r, (i+1)<<16) })
		}
		s.elapse(between(r, time.Millisecond, 20*time.Millisecond))
		s.disturbSequencer(r)
		working.Wait()
	}
	return shippers
}

const burstRounds = 3

// burst sends a few requests, whose payloads are numbered from base on.
func (sh *shipper) burst(s *sharing, r *rand.Rand, base int) {
	session := s.nodes[sh.node].process.shared().NewSession()
	for range burstRounds {
		var answered sync.WaitGroup
		for range sh.depth {
			s.elapse(between(r, 1, 3*time.Millisecond))
			m, req := sh.draw(s, r, base+len(sh.sent))
			sh.sent = append(sh.sent, m)
			began, result := time.Now(), s.start(session, req)
			answered.Go(func() {
				m.result = <-result
				m.took = time.Since(began)
			})
		}
		answered.Wait()
		session.Resume()
	}
}

func (sh *shipper) draw(s *sharing, r *rand.Rand, number int) (*shipment, sequencer.Request) {
	m, req := new(shipment), sequencer.Request{Stream: s.desc.ID, Name: "s", Timeout: time.Minute}
	if sh.numbered {
		req, sh.drawn = sh.drawn[0], sh.drawn[1:]
		for _, data := range req.Rows {
			m.rows = append(m.rows, parsePayload(data))
		}
		return m, req
	}
	for nth := range 1 + r.IntN(2) {
		p, mode := payload{statement: number, nth: nth}, sequencer.Fail
		if sh.mixed {
			p = []payload{p, p, commonRow, skippedRow}[r.IntN(4)]
		}
		if p == skippedRow {
			mode = sequencer.SkipKnown
		} else {
			m.rows = append(m.rows, p)
		}
		req.Rows, req.OnConflict = append(req.Rows, sharedRow(s.desc.Schema, p, 0)), append(req.OnConflict, mode)
	}
	return m, req
}

// sequencerHost returns the host of a claim whose lease is valid, or else that of n1.
func (s *sharing) sequencerHost() *host {
	if w, ok := s.nodes[3].engine.Status.CurrentWriter(s.Context(), s.desc.ID, s.desc.Config); ok {
		return s.world().hostOf(w.Node)
	}
	return s.world().hosts[0]
}

// disturbSequencer returns when its fault is over.
func (s *sharing) disturbSequencer(r *rand.Rand) {
	h, lasts := s.sequencerHost(), between(r, time.Second/2, 4*time.Second)
	switch r.IntN(7) {
	case 0: // it freezes, and wakes
		h.pause(lasts)
	case 1:
		defer cutOff(h)()
	case 2: // its lease never seems to end
		defer h.stopClock()()
		defer s.world().cutLinks(func(from, to *host) bool { return (from == h || to == h) && max(from.index, to.index) < 3 })()
	case 3: // a sender needs a detour
		defer s.sever(h.index, (h.index+1+r.IntN(3))%4)()
		lasts += deadTime
	case 4: // the members get its entries, and it does not hear of that
		defer s.world().cutLinks(func(_, to *host) bool { return to == h })()
	case 5:
		for range 3 {
			s.world().net.resetNext(between(r, 1, 20*time.Millisecond))
			s.elapse(between(r, 1, 20*time.Millisecond))
		}
	case 6: // its successor fails too, while the senders resolve their doubts
		mend, next := cutOff(h), -1
		for end := time.Now().Add(3 * time.Second); next < 0 && time.Now().Before(end); s.elapse(2 * time.Millisecond) {
			next = slices.IndexFunc(s.nodes, func(n *session) bool { return n.process.host != h && n.engine.HasClaim(s.desc.ID) })
		}
		s.elapse(between(r, 1, 60*time.Millisecond))
		mend()
		defer cutOff(s.world().hosts[max(next, 0)])()
	}
	s.elapse(lasts)
}

// checkShipments compares all outcomes with the log, whose first entry is that of withShared.
func checkShipments(shippers []*shipper, log []payload) error {
	unowned := make(map[replication.EntryID]payload)
	for i, p := range log[1:] {
		unowned[replication.EntryID(i+2)] = p
	}
	possible := make(map[payload]int) // how often a row was in a request with an unknown outcome
	for _, sh := range shippers {
		for _, m := range sh.sent {
			for i, p := range m.rows {
				switch id := m.result.First + replication.EntryID(i); {
				case engine.KindOf(m.result.Err) == engine.KindUnknown:
					possible[p]++
					if p != commonRow && !sh.numbered {
						m.at = replication.EntryID(slices.Index(log, p) + 1)
					}
				case m.result.Err != nil:
				case unowned[id] != p:
					return fmt.Errorf("%+v was acknowledged on entry %d, which is not its own", *m, id)
				default:
					m.at = id
					delete(unowned, id)
				}
			}
		}
		if err := sh.checkOrder(); err != nil {
			return err
		}
	}
	for id, p := range unowned {
		if possible[p] == 0 {
			return fmt.Errorf("entry %d with %+v is doubled, or was refused", id, p)
		}
		possible[p]--
	}
	return nil
}

// checkOrder also demands all rows of a session that sends distinct ones, one request at a time.
func (sh *shipper) checkOrder() error {
	var last replication.EntryID
	for _, m := range sh.sent {
		switch {
		case m.at == 0 && sh.habit == habit{depth: 1}:
			return fmt.Errorf("n%d has dropped %+v: %+v", sh.node+1, *m, m.result.Err)
		case m.at != 0 && m.at <= last:
			return fmt.Errorf("%+v is before entry %d, which its session has sent earlier", *m, last)
		}
		last = max(last, m.at)
	}
	return nil
}

// tally counts the outcomes of the requests that a fault has held up or failed.
type tally struct{ appended, unknown, refused int }

func (t tally) plus(sent []*shipment) tally {
	for _, m := range sent {
		switch {
		case engine.KindOf(m.result.Err) == engine.KindUnknown:
			t.unknown++
		case m.result.Err != nil:
			t.refused++
		case m.took > time.Second/4:
			t.appended++
		}
	}
	return t
}
