package replication

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// stage is a small world without randomness: messages wait in one queue until the script
// delivers or drops them, and writes wait until the script syncs them.
type stage struct {
	now     Time
	config  Configuration
	nodes   map[NodeID]*stageNode
	writers []*Writer
	names   map[*Writer]string
	net     []Envelope
	held    []Envelope         // taken out of net until the script gives them back
	cut     map[NodeID]bool    // isolated nodes: every message from and to them is dropped
	parted  map[[2]NodeID]bool // pairs of nodes that can't reach each other
	hung    map[NodeID]bool    // stopped nodes: every message to them waits
	slow    map[NodeID]bool    // nodes whose disk does not sync
	refs    uint64
	quiet   bool
	out     strings.Builder
}

type stageNode struct {
	id       NodeID
	replica  *Replica // nil while crashed
	durable  stageDisk
	unsynced []Write
	bad      map[EntryID]bool // entries that its disk can't read
	late     []ReadDone       // results of reads that wait for finish-reads; nil if they do not wait
}

func newStage() *stage {
	return &stage{
		nodes: map[NodeID]*stageNode{}, names: map[*Writer]string{},
		cut: map[NodeID]bool{}, parted: map[[2]NodeID]bool{}, hung: map[NodeID]bool{}, slow: map[NodeID]bool{},
	}
}

func (s *stage) printf(format string, args ...any) {
	if !s.quiet {
		fmt.Fprintf(&s.out, format+"\n", args...)
	}
}

// host makes replicas on new members.
func (s *stage) host() {
	for _, id := range s.config.Nodes() {
		if s.nodes[id] == nil {
			s.nodes[id] = &stageNode{id: id, replica: NewReplica(id, 7, s.config, s.now), durable: stageDisk{state: State{Config: s.config, First: 1}}}
		}
	}
}

// ids lists the nodes that have a replica.
func (s *stage) ids() []NodeID { return slices.Sorted(maps.Keys(s.nodes)) }

// reports are the answers of all nodes that are up and reachable to a question from elsewhere.
func (s *stage) reports() map[NodeID]Report {
	reports := make(map[NodeID]Report)
	for id, n := range s.nodes {
		if n.replica != nil && !s.cut[id] && !s.hung[id] {
			reports[id] = Report{n.replica.State().Config.Number, n.replica.status(s.now)}
		}
	}
	return reports
}

// reaches reports whether a message from a can get to b.
func (s *stage) reaches(a, b NodeID) bool {
	return a == b || !s.cut[a] && !s.cut[b] && !s.parted[[2]NodeID{a, b}]
}

func (s *stage) deliver(match func(Envelope) bool) bool {
	queued := s.net
	s.net = nil
	any := false
	for _, e := range queued {
		switch {
		case !s.reaches(e.From, e.To):
			any = true
			s.printf("lost %v", show(e))
		case s.hung[e.To] || !match(e):
			s.net = append(s.net, e)
		default:
			any = true
			s.receive(e)
		}
	}
	return any
}

func (s *stage) receive(e Envelope) {
	if e.Msg.IsRequest() || e.Claim.IsZero() {
		if n := s.nodes[e.To]; n != nil && n.replica != nil {
			s.printf("%v", show(e))
			s.stepNode(n, Received{Envelope: e})
		} else {
			s.printf("lost %v", show(e))
		}
		return
	}
	for _, w := range s.writers {
		if w.ID() == e.Claim {
			s.printf("%v", show(e))
			s.stepWriter(w, Received{Envelope: e})
		}
	}
}

// run delivers messages and syncs disks until nothing is left to do.
func (s *stage) run() {
	for moved, rounds := true, 0; moved; rounds++ {
		if rounds > 200 {
			panic(Violation{"I0", "the conversation never ends"})
		}
		moved = s.deliver(func(Envelope) bool { return true })
		for _, id := range s.ids() {
			if n := s.nodes[id]; !s.slow[id] && !s.hung[id] && len(n.unsynced) > 0 {
				s.sync(n)
				moved = true
			}
		}
		s.tick()
	}
}

// tick sends a Tick to every machine that is due.
func (s *stage) tick() {
	for _, id := range s.ids() {
		if n := s.nodes[id]; n.replica != nil && !s.hung[id] && n.replica.Deadline() <= s.now {
			s.stepNode(n, Tick{})
		}
	}
	for _, w := range s.writers {
		if w.Deadline() <= s.now {
			s.stepWriter(w, Tick{})
		}
	}
}

// advance moves the clock from deadline to deadline, and calls run at each.
func (s *stage) advance(d time.Duration) {
	end, stuck := s.now.Add(d), 0
	for {
		next := end
		for _, n := range s.nodes {
			if n.replica != nil && !s.hung[n.id] {
				next = min(next, n.replica.Deadline())
			}
		}
		for _, w := range s.writers {
			next = min(next, w.Deadline())
		}
		stuck++
		if next > s.now {
			stuck = 0
		}
		if stuck > 1000 {
			panic(Violation{"I0", "a deadline does not move"})
		}
		s.now = max(s.now, next)
		s.tick()
		s.run()
		if s.now >= end {
			return
		}
	}
}

func (s *stage) stepNode(n *stageNode, in Input) {
	var out Output
	n.replica.Step(s.now, in, &out)
	for _, w := range out.Writes {
		s.printf("  %v writes %v", n.id, showWrite(w))
		n.unsynced = append(n.unsynced, w)
		for _, e := range w.Entries {
			delete(n.bad, e.ID)
		}
	}
	s.net = append(s.net, out.Sends...)
	for _, r := range out.Reads {
		if n.late != nil {
			n.late = append(n.late, n.read(r))
			continue
		}
		s.stepNode(n, n.read(r))
	}
}

// wall is the time of day.
func (s *stage) wall() int64 { return 1e15 + int64(s.now)/1000 }

func (s *stage) stepWriter(w *Writer, in Input) {
	var out Output
	w.SetWall(s.wall())
	phase := w.Phase()
	w.Step(s.now, in, &out)
	s.net = append(s.net, out.Sends...)
	for _, r := range out.Replies {
		switch r.Outcome {
		case Applied:
			s.printf("  %s: append %d applied: %d..%d", s.names[w], r.Ref, r.First, r.Last)
		default:
			s.printf("  %s: append %d %v: %v", s.names[w], r.Ref, r.Outcome, r.Why)
		}
	}
	if w.Phase() != phase {
		s.printf("  %s", s.showWriter(w))
	}
}

func (s *stage) showWriter(w *Writer) string {
	return fmt.Sprintf("%s: %v, term %d, next %d, commit %d", s.names[w], w.Phase(), w.Term(), w.Next(), w.Commit())
}

func (s *stage) sync(n *stageNode) {
	if len(n.unsynced) == 0 || n.replica == nil {
		return
	}
	for _, w := range n.unsynced {
		n.durable.apply(w)
	}
	seq := n.unsynced[len(n.unsynced)-1].Seq
	n.unsynced = nil
	s.stepNode(n, Synced{Seq: seq})
}

func (n *stageNode) show(now Time) string {
	log := make([]string, len(n.durable.entries))
	for i, e := range n.durable.entries {
		log[i] = fmt.Sprintf("%v=%s", e, short(e.Data))
	}
	up := ""
	if n.replica == nil {
		up = " (down)"
	} else {
		up = " " + n.replica.status(now).String()
	}
	if alone := n.durable.state.Alone; alone != nil {
		up += fmt.Sprint(" alone ", alone)
	}
	return fmt.Sprintf("%v%s history %v log %v gaps %v", n.id, up, n.durable.state.History, log, n.durable.state.Gaps)
}

func show(e Envelope) string {
	if e.Claim.IsZero() {
		return fmt.Sprintf("%v->%v %v", e.From, e.To, e.Msg)
	}
	return fmt.Sprintf("%v->%v [%v] %v", e.From, e.To, e.Claim, e.Msg)
}

func showWrite(w Write) string {
	var parts []string
	if w.Truncate {
		parts = append(parts, fmt.Sprintf("truncate above %d", w.Above))
	}
	if w.InDoubt > 0 {
		parts = append(parts, fmt.Sprintf("set aside up to %d", w.InDoubt))
	}
	if w.Below > 0 {
		parts = append(parts, fmt.Sprintf("drop below %d", w.Below))
	}
	if len(w.Entries) > 0 {
		parts = append(parts, fmt.Sprintf("entries %v", w.Entries))
	}
	if w.Commit > 0 {
		parts = append(parts, fmt.Sprintf("commit %d", w.Commit))
	}
	if w.State != nil {
		parts = append(parts, fmt.Sprintf("promised %d to %v, history %v", w.State.Promised, w.State.Claim, w.State.History))
		if len(w.State.Gaps) > 0 {
			parts = append(parts, fmt.Sprintf("gaps %v", w.State.Gaps))
		}
		if w.State.Released {
			parts = append(parts, "released")
		}
	}
	return strings.Join(parts, ", ")
}
