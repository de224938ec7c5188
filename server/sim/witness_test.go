package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// numbered draws on a node, and returns a request whose rows have those numbers. A row's key is its number modulo keyCount.
func (s *sharing) numbered(node, rows int) sequencer.Request {
	req := sequencer.Request{Stream: s.desc.ID, Name: "s", Timeout: time.Minute}
	before, err := s.nodes[node].process.shared().Draw(s.Context(), req, int64(rows))
	if err != nil {
		s.Error(err)
	}
	for i := range rows {
		req.Rows = append(req.Rows, sharedRow(s.desc.Schema, payload{statement: int(before) + 1 + i}, 0))
	}
	req.Witness.Value = sequencer.DrawnNumber
	return req
}

// setNext is setval(…, next, false).
func (s *sharing) setNext(next int64) {
	if err := s.nodes[1].catalog.Statements.SetCounter(s.Context(), state.CounterSet{ID: s.desc.ID, Value: next}); err != nil {
		s.Fatal(err)
	}
}

// A request with a drawn number must get its full answer from the log, and its session must go on in order.
func TestWitnessGetsAnswer(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.setNext(1 << 30) // by mistake
		s.setNext(4)
		first, second := s.numbered(3, 2), s.numbered(3, 1)
		s.loseAnswers()
		appended := s.send(first)
		s.failOver()
		s.must(<-s.send(second))
		scan, err := s.nodes[3].engine.Read(s.Context(), engine.ReadRequest{Stream: s.desc.ID, Config: s.desc.Config, From: 3})
		if err != nil || !scan.Next(s.Context()) {
			s.Fatal("entry 3 cannot be read: ", err)
		}
		defer scan.Close()
		want := engine.AppendResult{First: 3, Last: 4, Term: scan.Entry().Term, AppendedAt: time.UnixMicro(scan.Entry().AppendedAt).UTC()}
		if got := <-appended; got.AppendResult != want || !slices.Equal(got.Versions, []int64{1, 3}) {
			s.Errorf("the answer is %+v, want %+v with the versions 1 and 3", got, want)
		}
		s.expectKeys(0, 0, 4, 0, 1)
	})
}

// A request that was lost must not succeed on equal entries of another session.
func TestWitnessOfAnother(t *testing.T) {
	// Each case returns the lost request, and the rows of the groups that are appended in its place.
	for name, prepare := range map[string]func(doubting) (sequencer.Request, [][][]byte){
		"drawn before setval": func(s doubting) (sequencer.Request, [][][]byte) {
			lost := s.numbered(3, 1)
			s.setNext(1)
			return lost, [][][]byte{s.numbered(0, 1).Rows}
		},
		"drawn after setval": func(s doubting) (sequencer.Request, [][][]byte) {
			other := s.numbered(0, 1)
			s.setNext(1)
			s.setNext(1)
			return s.numbered(3, 1), [][][]byte{other.Rows}
		},
		"two groups": func(s doubting) (sequencer.Request, [][][]byte) {
			lost := s.numbered(3, 2)
			return lost, [][][]byte{lost.Rows[:1], lost.Rows[1:]}
		},
		"another second row": func(s doubting) (sequencer.Request, [][][]byte) {
			lost := s.numbered(3, 2)
			lost.OnConflict = []sequencer.OnConflict{sequencer.SkipKnown, sequencer.SkipKnown}
			return lost, [][][]byte{{lost.Rows[0], s.row(3, 0, 7)}}
		},
		"two copies": func(s doubting) (sequencer.Request, [][][]byte) {
			lost := s.numbered(3, 1)
			return lost, [][][]byte{lost.Rows, lost.Rows}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDoubt(t, func(s doubting) {
				req, groups := prepare(s)
				s.loseRequests()
				lost := s.send(req)
				for _, rows := range groups {
					s.must(s.append(0, s.rows(sequencer.Fail, rows...)))
				}
				s.failOver()
				s.expectUnknown(lost)
			})
		})
	}
}

// A copy that the next sequencer has appended must not count as the request's own.
func TestWitnessInLaterTerm(t *testing.T) {
	withDoubt(t, func(s doubting) {
		req := s.numbered(3, 1)
		mend := cutOff(s.world().hosts[3])
		lost := s.send(req)
		restart := lose(s.world().hosts[0])
		restart()
		s.elapse(3 * time.Second) // its lease ends, so n2 takes over
		s.must(s.append(1, s.rows(sequencer.Fail, req.Rows...)))
		mend()
		s.expectUnknown(lost)
	})
}
