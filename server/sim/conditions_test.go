package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Of two appends that have seen the same end of the stream, the second must be refused while the first is still in
// flight. It must use up no version, and not hold up its session.
func TestSequencerUnchanged(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		after := func(end replication.EntryID, req sequencer.Request) sequencer.Request {
			req.Unchanged = &end
			return req
		}
		for i, node := range []int{0, 3} {
			session, end := s.nodes[node].process.shared().NewSession(), replication.EntryID(1+2*i)
			first, second := s.start(session, after(end, s.next(0))), s.start(session, after(end, s.next(0)))
			third := s.start(session, after(end+1, s.next(0)))
			s.must(<-first)
			if r := <-second; engine.KindOf(r.Err) != engine.KindChanged || r.Err.(*engine.Error).Tail != end+1 {
				s.Errorf("the second append after entry %d: %+v", end, r)
			}
			if r := s.must(<-third); r.First != end+2 || r.Versions[0] != int64(end+2) || session.Failed() {
				s.Errorf("the append behind it: %+v", r)
			}
		}
		if r := s.append(3, after(1, s.rows(sequencer.Fail, s.row(0, 1, 0)))); engine.KindOf(r.Err) != engine.KindEntryExists {
			s.Errorf("an append whose version is taken as well: %v", r.Err)
		}
	})
}
