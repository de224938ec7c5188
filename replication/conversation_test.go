package replication

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestConversations plays the scripts in testdata. Each shows the messages between writers and
// replicas step by step, like a story at a whiteboard. If the output of a script changes, the
// protocol has changed.
func TestConversations(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := newStage()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			return s.do(t, d)
		})
	})
}

func (s *stage) do(t *testing.T, d *datadriven.TestData) (result string) {
	s.out.Reset()
	defer func() {
		if v, ok := recover().(Violation); ok {
			t.Errorf("%s: %v", d.Pos, v) // a failure, whatever the script expects
			result = s.out.String() + v.Error() + "\n"
		}
	}()
	s.quiet = d.HasArg("quiet")
	s.command(t, d)
	s.quiet = false
	if s.out.Len() == 0 {
		return "ok\n"
	}
	return s.out.String()
}

func (s *stage) command(t *testing.T, d *datadriven.TestData) {
	switch d.Cmd {
	case "cluster":
		n := 3
		d.MaybeScanArgs(t, "nodes", &n)
		s.config = Configuration{Number: 1}
		for i := 1; i <= n; i++ {
			s.config.Members = append(s.config.Members, NodeID(i))
		}
		s.host()
	case "decide": // decide n1 n2 n4 [old|survive]: the next configuration; with old, the members before count, too; with survive, the others are lost
		next := Configuration{Number: s.config.Number + 1, Recovered: s.config.Recovered}
		if d.HasArg("survive") {
			next.Recovered = next.Number
		}
		for _, a := range d.CmdArgs {
			if id, ok := nodeName(a.Key); ok {
				next.Members = append(next.Members, id)
			}
		}
		if d.HasArg("old") {
			next.Old = s.config.Members
		}
		s.config = next
		s.host()
	case "tell": // tell w1 n1 …: these hear of the newest configuration
		for _, a := range d.CmdArgs {
			if id, ok := nodeName(a.Key); ok {
				s.stepNode(s.nodes[id], Configure{Config: s.config})
			}
		}
		for _, w := range s.writers {
			if d.HasArg(s.names[w]) {
				s.stepWriter(w, Configure{Config: s.config})
			}
		}
		s.tick()
	case "sources": // sources n3 n1 …: n3 hears that the others may have copies
		nodes := s.which(t, d)
		var sources Sources
		for _, n := range nodes[1:] {
			sources.Nodes = append(sources.Nodes, n.id)
		}
		s.stepNode(nodes[0], sources)
	case "leave": // leave n3: the node deletes its replica
		for _, n := range s.which(t, d) {
			delete(s.nodes, n.id)
		}
	case "can-leave": // whether the old members may go, by what all nodes say now
		reports := s.reports()
		s.printf("served %v, copied %v", s.config.Served(reports), s.config.Copied(reports, s.nodes[s.config.Members[0]].replica.Commit()))
	case "claim":
		s.claim(t, d)
	case "append":
		w := s.writer(t, d, 0)
		for _, a := range d.CmdArgs[1:] {
			if a.Key == "quiet" || a.Key == "timeout" || a.Key == "at" || a.Key == "reserve" {
				continue
			}
			var at int
			d.MaybeScanArgs(t, "at", &at)
			s.refs++
			deadline := Never
			if d.HasArg("timeout") {
				var x string
				d.ScanArgs(t, "timeout", &x)
				deadline = s.now.Add(duration(t, x))
			}
			var group [][]byte
			for p := range strings.SplitSeq(a.Key, "+") {
				group = append(group, payload(t, p))
			}
			s.stepWriter(w, Propose{Ref: s.refs, Payloads: group, Deadline: deadline, First: EntryID(at), UseReserve: d.HasArg("reserve")})
		}
		s.tick()
	case "run":
		s.tick()
		s.run()
	case "deliver": // deliver [to=n] [from=n] [n=count]: delivers the messages queued now, not their answers
		s.tick()
		s.deliver(s.filter(t, d))
	case "drop":
		f := s.filter(t, d)
		s.net = slices.DeleteFunc(s.net, func(e Envelope) bool {
			if f(e) {
				s.printf("lost %v", show(e))
				return true
			}
			return false
		})
	case "double": // [to=n] [from=n] [msg=name]: duplicates queued messages
		s.net = append(s.net, s.queued(t, d)...)
	case "reverse": // reverses the queue
		slices.Reverse(s.net)
	case "hold": // [to=n] [from=n] [msg=name]: delays queued messages until give-back
		f := s.filter(t, d)
		s.net = slices.DeleteFunc(s.net, func(e Envelope) bool {
			if f(e) {
				s.held = append(s.held, e)
				return true
			}
			return false
		})
	case "underway": // underway w1 n2: the transport tells w1 that entries move on its link to n2
		from, _ := nodeName(d.CmdArgs[1].Key)
		s.stepWriter(s.writer(t, d, 0), Received{Envelope{From: from, Msg: Underway{}}})
	case "progress": // progress w1: when the timeouts of the claim's owner last began again
		if at := s.writer(t, d, 0).Moved(); at == 0 {
			s.printf("none")
		} else {
			s.printf("%v ago", s.now.Sub(at))
		}
	case "give-back":
		s.net, s.held = append(s.net, s.held...), nil
	case "part", "join": // part n1 n2: these two can't reach each other
		a, _ := nodeName(d.CmdArgs[0].Key)
		b, _ := nodeName(d.CmdArgs[1].Key)
		s.parted[[2]NodeID{a, b}], s.parted[[2]NodeID{b, a}] = d.Cmd == "part", d.Cmd == "part"
	case "sync":
		for _, n := range s.which(t, d) {
			s.sync(n)
		}
	case "delay-reads": // the disk reads at once, but the replica gets the results only at finish-reads
		for _, n := range s.which(t, d) {
			n.late = []ReadDone{}
		}
	case "finish-reads":
		for _, n := range s.which(t, d) {
			late := n.late
			n.late = nil
			for _, done := range late {
				s.stepNode(n, done)
			}
		}
	case "advance":
		s.advance(duration(t, d.CmdArgs[0].Key))
	case "cut", "heal", "hang", "resume", "slow", "fast":
		for _, n := range s.which(t, d) {
			switch d.Cmd {
			case "cut":
				s.cut[n.id] = true
			case "heal":
				delete(s.cut, n.id)
			case "hang":
				s.hung[n.id] = true
			case "resume":
				delete(s.hung, n.id)
			case "slow":
				s.slow[n.id] = true
			case "fast":
				delete(s.slow, n.id)
			}
		}
	case "crash":
		for _, n := range s.which(t, d) {
			n.replica, n.unsynced = nil, nil
			s.net = slices.DeleteFunc(s.net, func(e Envelope) bool { return e.To == n.id && e.Msg.IsRequest() })
		}
	case "kill": // the writer's node is gone without a message
		w := s.writer(t, d, 0)
		s.writers = slices.DeleteFunc(s.writers, func(x *Writer) bool { return x == w })
	case "hang-answers": // no message reaches the node of a writer, which has no replica
		s.hung[s.writer(t, d, 0).ID().Node] = true
	case "restart":
		for _, n := range s.which(t, d) {
			n.replica = RestoreReplica(n.id, 7, n.durable.load(), s.now)
		}
	case "scrub": // scrub n1 3 4: a scrub found entries 3 to 4 damaged on n1
		var ids [2]int
		for i := range ids {
			var err error
			if ids[i], err = strconv.Atoi(d.CmdArgs[1+i].Key); err != nil {
				t.Fatal(err)
			}
		}
		s.stepNode(s.which(t, d)[0], Damaged{First: EntryID(ids[0]), Last: EntryID(ids[1])})
	case "damage": // damage n1 3: the disk of n1 can't read entry 3
		n := s.which(t, d)[0]
		id, err := strconv.Atoi(d.CmdArgs[1].Key)
		if err != nil {
			t.Fatal(err)
		}
		if n.bad == nil {
			n.bad = map[EntryID]bool{}
		}
		n.bad[EntryID(id)] = true
	case "fill", "fill-up", "make-room": // fill: the disk of a node is nearly full; fill-up: no entry fits
		for _, n := range s.which(t, d) {
			s.stepNode(n, Space{Low: d.Cmd != "make-room", Blocked: d.Cmd == "fill-up"})
		}
	case "link-changed":
		for _, n := range s.which(t, d) {
			s.stepNode(n, LinkChanged{})
		}
	case "tighten": // the disk of a node has room for appends, but not for copies
		for _, n := range s.which(t, d) {
			s.stepNode(n, Space{Tight: true})
		}
	case "readers-leave", "readers-arrive":
		for _, n := range s.which(t, d) {
			s.stepNode(n, Readers{Present: d.Cmd == "readers-arrive"})
		}
	case "ask-trim": // ask-trim n3 to=2: n2 asks for a trim, without the writer
		var to int
		d.ScanArgs(t, "to", &to)
		for _, n := range s.which(t, d) {
			s.net = append(s.net, Envelope{
				Stream: 7, Config: s.config.Number, From: 2, To: n.id, Claim: ClaimID{Node: 2, Nonce: 99}, Msg: Trim{First: EntryID(to)},
			})
		}
	case "keep-terms": // keep-terms n=1: all replicas may shorten their histories
		var keep int
		d.ScanArgs(t, "n", &keep)
		for _, id := range s.ids() {
			s.stepNode(s.nodes[id], KeepTerms{N: keep})
		}
	case "terms": // terms w n=3: so many writers in turn claim on n1, append an entry and release
		var n int
		d.ScanArgs(t, "n", &n)
		s.quiet = true
		for i := range n {
			name := fmt.Sprint(d.CmdArgs[0].Key, i+1)
			for _, line := range []string{"claim " + name, "run", "append " + name + " " + name, "run", "release " + name, "run", "kill " + name} {
				cmd, args, _ := datadriven.ParseLine(line)
				s.command(t, &datadriven.TestData{Pos: d.Pos, Cmd: cmd, CmdArgs: args})
			}
		}
		s.out.Reset()
	case "release":
		s.stepWriter(s.writer(t, d, 0), Close{Release: true})
		s.tick()
	case "give-up": // the owner closes the writer without a release
		s.stepWriter(s.writer(t, d, 0), Close{})
	case "renew":
		s.stepWriter(s.writer(t, d, 0), Renew{})
		s.tick()
	case "trust": // prints how long the owner may still trust the lease
		w := s.writer(t, d, 0)
		s.printf("%s trusts its lease for %v", s.names[w], max(0, w.ValidUntil().Sub(s.now)))
	case "refusal": // prints why the claim does not succeed
		s.printf("%v", s.writer(t, d, 0).Refusal())
	case "evict": // evict w1 keep=0: the writer's owner is short of memory
		var keep int
		d.ScanArgs(t, "keep", &keep)
		s.stepWriter(s.writer(t, d, 0), Evict{Keep: keep})
	case "trim":
		var to int
		d.ScanArgs(t, "to", &to)
		s.stepWriter(s.writer(t, d, 0), TrimTo{First: EntryID(to)})
		s.tick()
	case "reigns": // reigns n1 n2: the list, as these replicas show it together
		var reports []ReignReport
		for _, n := range s.which(t, d) {
			reports = append(reports, n.replica.Reigns(s.now))
		}
		for _, r := range ReignsOf(reports, s.wall()) {
			s.printf("%v", r)
		}
	case "status":
		for _, id := range s.ids() {
			s.printf("%s", s.nodes[id].show(s.now))
		}
		for _, w := range s.writers {
			s.printf("%s", s.showWriter(w))
		}
	default:
		t.Fatalf("%s: unknown command %q", d.Pos, d.Cmd)
	}
}

func (s *stage) claim(t *testing.T, d *datadriven.TestData) {
	name := d.CmdArgs[0].Key
	node, mode, lease := 1, "wait", "10s"
	d.MaybeScanArgs(t, "node", &node)
	d.MaybeScanArgs(t, "mode", &mode)
	d.MaybeScanArgs(t, "lease", &lease)
	var keep, window, batch, peer, turn int
	d.MaybeScanArgs(t, "turn", &turn)
	d.MaybeScanArgs(t, "peer", &peer)
	d.MaybeScanArgs(t, "batch", &batch)
	d.MaybeScanArgs(t, "keep", &keep)
	d.MaybeScanArgs(t, "window", &window)
	var continues string
	var ticket Ticket
	d.MaybeScanArgs(t, "continues", &continues)
	for w, name := range s.names {
		if name == continues {
			ticket = w.Ticket()
		}
	}
	w := NewWriter(WriterConfig{
		Self: NodeID(node), Stream: 7, Config: s.config, Holder: holder(t, d, name), Lease: duration(t, lease),
		Claim:  ClaimID{Node: NodeID(node), Nonce: uint64(len(s.names) + 1)},
		Mode:   map[string]ClaimMode{"wait": ClaimWait, "nowait": ClaimNoWait, "force": ClaimForce}[mode],
		Limits: Limits{Keep: keep, Window: window, Batch: batch, Peer: peer},
		Quiet:  d.HasArg("no-heartbeats"),
		Ticket: ticket,
		Turn:   uint8(turn),

		Listing: listing(d),
	})
	s.names[w] = name
	s.writers = append(s.writers, w)
	s.tick()
}

// listing lists a claim that has the argument listed. With listed=later, its node does not know yet that it may begin a list.
func listing(d *datadriven.TestData) *Listing {
	arg, listed := d.Arg("listed")
	if !listed {
		return nil
	}
	return &Listing{MayBeFirst: len(arg.Vals) == 0}
}

// holder describes a claim with the arguments token=, attempt= and role=, or internal for a node's own claim.
func holder(t *testing.T, d *datadriven.TestData, name string) Holder {
	if d.HasArg("internal") {
		return NodeHolder(name)
	}
	var token string
	var number, role int
	d.MaybeScanArgs(t, "token", &token)
	d.MaybeScanArgs(t, "attempt", &number)
	d.MaybeScanArgs(t, "role", &role)
	a := Attempt{Role: uint32(role), Number: uint64(number)}
	copy(a.Program[:], token)
	return ClientHolder(name, a)
}

func (s *stage) writer(t *testing.T, d *datadriven.TestData, i int) *Writer {
	for _, w := range s.writers {
		if s.names[w] == d.CmdArgs[i].Key {
			return w
		}
	}
	t.Fatalf("%s: no writer %q", d.Pos, d.CmdArgs[i].Key)
	return nil
}

// which lists the nodes that a command names, or all if it names none.
func (s *stage) which(t *testing.T, d *datadriven.TestData) []*stageNode {
	var out []*stageNode
	for _, a := range d.CmdArgs {
		if id, ok := nodeName(a.Key); ok {
			out = append(out, s.nodes[id])
		}
	}
	if len(out) == 0 {
		for _, id := range s.ids() {
			out = append(out, s.nodes[id])
		}
	}
	return out
}

func nodeName(x string) (NodeID, bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(x, "n"))
	return NodeID(n), err == nil && strings.HasPrefix(x, "n")
}

// filter makes a predicate from the arguments from=, to=, msg= and n=.
func (s *stage) filter(t *testing.T, d *datadriven.TestData) func(Envelope) bool {
	var from, to, msg string
	d.MaybeScanArgs(t, "from", &from)
	d.MaybeScanArgs(t, "to", &to)
	d.MaybeScanArgs(t, "msg", &msg)
	left := len(s.net)
	d.MaybeScanArgs(t, "n", &left)
	return func(e Envelope) bool {
		match := (from == "" || e.From.String() == from) && (to == "" || e.To.String() == to) &&
			(msg == "" || strings.HasPrefix(e.Msg.String(), msg+"{") || e.Msg.String() == msg)
		if match {
			left--
		}
		return match && left >= 0
	}
}

// queued lists the messages that match a command's filter.
func (s *stage) queued(t *testing.T, d *datadriven.TestData) []Envelope {
	f := s.filter(t, d)
	var out []Envelope
	for _, e := range s.net {
		if f(e) {
			out = append(out, e)
		}
	}
	return out
}

// payload expands x*1000 to x repeated a thousand times.
func payload(t *testing.T, p string) []byte {
	x, times, ok := strings.Cut(p, "*")
	if !ok {
		return []byte(p)
	}
	n, err := strconv.Atoi(times)
	if err != nil {
		t.Fatalf("payload %q: %v", p, err)
	}
	return []byte(strings.Repeat(x, n))
}

func short(data []byte) string {
	if len(data) > 16 {
		return fmt.Sprintf("%c*%d", data[0], len(data))
	}
	return string(data)
}

func duration(t *testing.T, x string) time.Duration {
	d, err := time.ParseDuration(x)
	if err != nil {
		t.Fatal(err)
	}
	return d
}
