package replication

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/longtest"
)

var (
	walks    = flag.Int("walks", 600, "number of walks that TestWalks_Slow takes")
	walkSeed = flag.Uint64("walk-seed", 1, "seed of the first walk; each further walk adds one")
)

const (
	walkActs     = 40 // of one walk
	walkMessages = 40 // delivered in one act, at most
	walkTrace    = 80 // lines shown of a walk that failed
)

// TestWalks_Slow takes random walks with the stage of the conversations. Package sim runs a whole
// world; a walk is a series of short acts. In each act some nodes reach each other, a claim is
// made, a few messages arrive, and the writer dies. So claims, Begins and recoveries stay half
// done far more often than in a world that works, and the next claim has to start from what
// they left. If a walk fails, some order of messages, deaths and silences breaks a guarantee of
// the protocol.
//
// To replay: go test ./replication -run TestWalks_Slow -walk-seed N -walks 1
func TestWalks_Slow(t *testing.T) {
	longtest.Slow(t)
	for i := range *walks {
		seed := *walkSeed + uint64(i)
		if err := newWalk(seed).run(); err != nil {
			again := newWalk(seed)
			again.quiet = false
			_ = again.run() // the same walk, now with a trace
			t.Fatalf("seed %d: %v\nthe last steps:\n%s", seed, err, again.lastSteps())
		}
	}
}

// walk is a stage whose script is random.
type walk struct {
	*stage
	*rand.Rand
	truth   truth
	claims  uint64
	groups  int
	trims   bool
	fills   bool // disks are nearly full at times
	noBeats bool // some writers send no heartbeats
	moves   moves
}

func newWalk(seed uint64) *walk {
	k := &walk{stage: newStage(), Rand: rand.New(rand.NewPCG(seed, 0)), truth: newTruth()}
	k.quiet = true
	k.trims, k.noBeats, k.fills = k.oneIn(2), k.oneIn(4), k.oneIn(3)
	k.config = Configuration{Number: 1, Members: []NodeID{1, 2, 3}}
	if k.oneIn(4) {
		k.config.Members = append(k.config.Members, 4, 5)
	}
	k.host()
	k.moves.decided, k.moves.reports = []Configuration{k.config}, make(map[NodeID]Report)
	k.moves.on = k.oneIn(2)
	return k
}

// run plays the acts and then heals everything. It returns what a machine or a check finds
// broken.
func (k *walk) run() (err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case Violation:
			err = v
		default:
			panic(v)
		}
	}()
	for range walkActs {
		k.act()
	}
	return k.heal()
}

func (k *walk) act() {
	k.regroup()
	k.pass(k.upTo(12 * time.Millisecond))
	if k.oneIn(6) {
		k.pass(k.upTo(1300 * time.Millisecond))
	}
	if len(k.writers) == 0 || k.oneIn(4) {
		k.makeClaim()
	}
	if k.oneIn(3) {
		k.appendGroup()
		k.appendGroup()
	}
	k.converse()
	if k.oneIn(2) {
		k.endWriter()
	}
	k.loseMessages()
	k.crashAndRestart()
	k.fillSome()
	if k.oneIn(3) {
		k.silence()
	}
	if k.moves.on {
		k.move()
	}
	k.writers = slices.DeleteFunc(k.writers, (*Writer).final)
	k.check()
}

// regroup chooses which nodes reach each other from now on. Mostly it is a bare majority, so
// that the next one is different and knows less. Messages to the other nodes wait until they
// are back.
func (k *walk) regroup() {
	clear(k.cut)
	ids := k.ids()
	size := len(ids)/2 + 1
	if k.oneIn(3) {
		size = 1 + k.IntN(len(ids))
	}
	for _, i := range k.Perm(len(ids))[size:] {
		k.cut[ids[i]] = true
	}
	k.printf("%v: cut off %v", time.Duration(k.now), k.cut)
}

// makeClaim starts a claim. Mostly it uses force and a short lease, so that it makes progress
// within the act. Its limits are small: it forgets entries early, and needs many steps to bring
// a replica up to date.
func (k *walk) makeClaim() {
	mode := ClaimForce
	if k.oneIn(4) {
		mode = ClaimWait
	}
	k.addWriter(WriterConfig{
		Self: k.config.Members[k.IntN(len(k.config.Members))], Config: k.knownConfig(), Mode: mode, Lease: time.Millisecond + k.upTo(20*time.Millisecond),
		Limits: Limits{Keep: 1 + k.IntN(200), Batch: 50, Peer: 60 + k.IntN(400)},
		Quiet:  k.noBeats && k.oneIn(2),
	})
}

func (k *walk) addWriter(cfg WriterConfig) *Writer {
	k.claims++
	cfg.Stream, cfg.Claim = 7, ClaimID{Node: cfg.Self, Nonce: k.claims}
	w := NewWriter(cfg)
	k.names[w] = fmt.Sprintf("w%d", k.claims)
	k.writers = append(k.writers, w)
	k.printf("%s claims on %v, mode %v, lease %v", k.names[w], cfg.Self, cfg.Mode, cfg.Lease)
	k.tick()
	return w
}

// converse delivers some messages, most of them in order, while writers append
// and disks sync.
func (k *walk) converse() {
	for n := k.IntN(walkMessages); n > 0; n-- {
		if k.oneIn(12) {
			k.appendGroup()
		}
		if k.trims && k.oneIn(10) {
			k.trimSome()
		}
		switch arriving := k.arriving(); {
		case len(arriving) == 0 && k.oneIn(3):
			return
		case len(arriving) == 0:
			k.pass(k.upTo(60 * time.Millisecond))
		case k.oneIn(8):
			k.deliverAt(arriving[k.IntN(len(arriving))])
		default:
			k.deliverAt(arriving[0])
		}
		k.syncSome()
		k.tick()
		k.check()
	}
}

// arriving lists the indexes of the queued messages that can be delivered.
func (k *walk) arriving() []int {
	var at []int
	for i, e := range k.net {
		if k.reaches(e.From, e.To) {
			at = append(at, i)
		}
	}
	return at
}

// deliverAt delivers the i-th message of the queue. Some messages are lost, some are delivered
// twice.
func (k *walk) deliverAt(i int) {
	e := k.net[i]
	if !k.oneIn(20) {
		k.net = slices.Delete(k.net, i, i+1)
	}
	if !k.oneIn(25) {
		k.receive(e)
	}
}

func (k *walk) appendGroup() {
	w := k.servingWriter()
	if w == nil {
		return
	}
	var group [][]byte
	for range 1 + k.IntN(2) {
		k.groups++
		group = append(group, fmt.Append(nil, k.groups))
	}
	k.propose(w, group...)
}

func (k *walk) propose(w *Writer, group ...[]byte) {
	k.refs++
	k.printf("%s appends %s", k.names[w], group)
	k.stepWriter(w, Propose{Ref: k.refs, Payloads: group, Deadline: Never, Wall: int64(k.refs)})
	k.tick()
}

// trimSome trims all committed entries except for a few.
func (k *walk) trimSome() {
	if w := k.servingWriter(); w != nil {
		keep := min(w.Commit(), EntryID(k.IntN(4)))
		k.printf("%s trims to %d", k.names[w], w.Commit()+1-keep)
		k.stepWriter(w, TrimTo{First: w.Commit() + 1 - keep})
		k.tick()
	}
}

// servingWriter picks one of the writers and returns it if it serves, else nil.
func (k *walk) servingWriter() *Writer {
	if len(k.writers) == 0 {
		return nil
	}
	if w := k.writers[k.IntN(len(k.writers))]; w.Phase() == Serving {
		return w
	}
	return nil
}

func (k *walk) syncSome() {
	for _, id := range k.ids() {
		if !k.oneIn(5) {
			k.sync(k.nodes[id])
		}
	}
}

// endWriter makes one of the writers release its lease or, more often, die without a message.
func (k *walk) endWriter() {
	if len(k.writers) == 0 {
		return
	}
	i := k.IntN(len(k.writers))
	if k.oneIn(5) {
		k.printf("%s releases", k.names[k.writers[i]])
		k.stepWriter(k.writers[i], Close{Release: true})
		return
	}
	k.printf("%s dies", k.names[k.writers[i]])
	k.writers = slices.Delete(k.writers, i, i+1)
}

// loseMessages sometimes empties the queue, and keeps it short.
func (k *walk) loseMessages() {
	const most = 100
	switch {
	case k.oneIn(2):
		k.net = nil
	case len(k.net) > most:
		k.net = slices.Clone(k.net[len(k.net)-most:])
	}
}

func (k *walk) crashAndRestart() {
	for _, id := range k.ids() {
		switch n := k.nodes[id]; {
		case n.replica == nil && k.oneIn(2):
			k.restart(n)
		case n.replica != nil && k.oneIn(12):
			k.crash(n)
		}
	}
}

// crash stops n. Some of the oldest unsynced writes survive.
func (k *walk) crash(n *stageNode) {
	survive := k.IntN(len(n.unsynced) + 1)
	k.printf("%v crashes; of %d writes %d survive", n.id, len(n.unsynced), survive)
	for _, w := range n.unsynced[:survive] {
		n.durable.apply(w)
	}
	n.replica, n.unsynced = nil, nil
}

func (k *walk) restart(n *stageNode) {
	k.printf("%v starts", n.id)
	n.replica = RestoreReplica(n.id, 7, n.durable.load(), k.now)
}

// fillSome makes disks nearly full, or frees them again.
func (k *walk) fillSome() {
	for _, id := range k.ids() {
		if n := k.nodes[id]; k.fills && n.replica != nil && k.oneIn(4) {
			space := Space{Low: k.oneIn(2), Blocked: k.oneIn(4)}
			space.Tight = !space.Blocked
			k.printf("%v: disk %+v", id, space)
			k.stepNode(n, space)
		}
	}
}

// silence is a time without any writer, in which replicas ask each other what is committed.
func (k *walk) silence() {
	k.pass(300*time.Millisecond + k.upTo(400*time.Millisecond))
	k.printf("%v: silence", time.Duration(k.now))
	for _, id := range k.ids() {
		if n := k.nodes[id]; n.replica != nil && n.replica.Deadline() <= k.now {
			k.stepNode(n, Tick{})
		}
	}
	for range walkMessages {
		i := slices.IndexFunc(k.net, func(e Envelope) bool { return e.Claim.IsZero() && k.reaches(e.From, e.To) })
		if i < 0 {
			break
		}
		e := k.net[i]
		k.net = slices.Delete(k.net, i, i+1)
		k.receive(e)
	}
	k.check()
}

// heal ends all failures and makes a last claim. The claim must be served, hold everything that
// was ever committed, and make the log of every replica equal to its own.
func (k *walk) heal() error {
	clear(k.cut)
	k.writers = nil
	for _, id := range k.ids() {
		if n := k.nodes[id]; n.replica == nil {
			k.restart(n)
		} else {
			k.stepNode(n, Space{Low: false})
		}
		k.stepNode(k.nodes[id], Configure{k.config})
	}
	w := k.addWriter(WriterConfig{Self: 1, Config: k.config, Lease: 4 * time.Second, Mode: ClaimWait, Quiet: k.oneIn(2)})
	k.advance(20 * time.Second)
	k.check()
	if w.Phase() != Serving {
		return fmt.Errorf("all failures are over, but the last claim is not served: %s", k.showWriter(w))
	}
	k.propose(w, []byte("end"))
	if w.cfg.Quiet {
		k.stepWriter(w, Renew{}) // a writer without heartbeats tells the commit only with a Renew
	}
	k.advance(10 * time.Second)
	k.check()
	if k.config.Old != nil {
		if err := k.finishMove(w); err != nil {
			return err
		}
	}
	return k.converged(w)
}

func (k *walk) converged(w *Writer) error {
	for _, id := range k.config.Nodes() {
		n := k.nodes[id]
		if n.replica.Tail().ID != w.Commit() || n.replica.Commit() != w.Commit() || len(n.replica.State().Gaps) > 0 {
			return fmt.Errorf("the log of a replica differs from its writer's: %s; %s", n.show(k.now), k.showWriter(w))
		}
	}
	if w.Commit()+1 < w.Next() {
		return errors.New("all failures are over, but an append does not commit: " + k.showWriter(w))
	}
	return nil
}

// pass moves the clock forward.
func (k *walk) pass(d time.Duration) { k.now = k.now.Add(d) }

func (k *walk) oneIn(n int) bool { return k.IntN(n) == 0 }

func (k *walk) upTo(d time.Duration) time.Duration { return time.Duration(k.Int64N(int64(d))) }

// lastSteps returns the last lines of the trace.
func (k *walk) lastSteps() string {
	lines := strings.SplitAfter(k.out.String(), "\n")
	return strings.Join(lines[max(0, len(lines)-walkTrace):], "")
}

// truth holds facts that the walk has seen and that can never change.
type truth struct {
	committed map[EntryID]Chain
	served    map[Term]ClaimID // the writer that served at each term
	acked     EntryID          // the highest entry that a writer answered as applied
}

func newTruth() truth {
	return truth{committed: map[EntryID]Chain{}, served: map[Term]ClaimID{}}
}

func (k *walk) check() {
	for _, id := range k.ids() {
		if n := k.nodes[id]; n.replica != nil {
			log := n.written()
			checkDense(n, &log)
			k.checkReplica(n, &log)
		}
	}
	for _, w := range k.writers {
		if w.serving() {
			k.checkWriter(w)
		}
	}
	k.checkHeld()
	k.checkLeases()
}

// written is the log as the replica has written it, synced or not.
func (n *stageNode) written() stageDisk {
	d := stageDisk{state: n.durable.state, entries: slices.Clone(n.durable.entries), commit: n.durable.commit}
	for _, w := range n.unsynced {
		d.apply(w)
	}
	return d
}

// checkDense: every entry is stored or in a gap, and never both. Otherwise the replica would
// never fetch a missing entry, or would fetch one that it has (I3).
func checkDense(n *stageNode, log *stageDisk) {
	next, gaps := log.state.First, log.state.Gaps
	for i := range log.entries {
		if len(gaps) > 0 && gaps[0].Lo == next {
			next, gaps = gaps[0].Hi+1, gaps[1:]
		}
		must(log.entries[i].ID == next, "I3", "%v holds %d where %d comes next; first %d, gaps %v",
			n.id, log.entries[i].ID, next, log.state.First, log.state.Gaps)
		next++
	}
	end, _ := endOfLog(log.load())
	must(end == n.replica.tail, "I3", "%v says its log ends at %v; on its disk it ends at %v", n.id, n.replica.tail, end)
}

// checkReplica records what the replica knows to be committed.
func (k *walk) checkReplica(n *stageNode, log *stageDisk) {
	node := n.id.String()
	k.seeCommitted(node, log.state.Base)
	for _, g := range log.state.Gaps {
		k.seeCommitted(node, Position{ID: g.Hi, Chain: g.HiChain})
	}
	for i := range log.entries {
		if e := &log.entries[i]; e.ID <= n.replica.Commit() {
			k.seeCommitted(node, e.Position())
		}
	}
}

// checkWriter records what the writer says is committed. If a term had two writers, both could
// commit an entry of the same id (I1).
func (k *walk) checkWriter(w *Writer) {
	term := w.history[len(w.history)-1].Term // the term in force, even while it tries to rise
	if other, ok := k.truth.served[term]; ok && other != w.ID() {
		violated("I1", "%v and %v both served at term %d", other, w.ID(), term)
	}
	k.truth.served[term] = w.ID()
	k.truth.acked = max(k.truth.acked, w.Commit())
	k.seeCommitted(k.names[w], w.window.base)
	for i := range w.window.items {
		if e := &w.window.items[i].entry; e.ID <= w.Commit() {
			k.seeCommitted(k.names[w], e.Position())
		}
	}
}

// seeCommitted: only one entry is ever committed under an id. Otherwise an acknowledged append,
// or an entry that was read, would be lost (I5).
func (k *walk) seeCommitted(machine string, p Position) {
	if p.ID == 0 {
		return
	}
	if chain, ok := k.truth.committed[p.ID]; ok && chain != p.Chain {
		violated("I5", "%s has %v committed; %v was committed before", machine, p, Position{p.ID, chain})
	}
	k.truth.committed[p.ID] = p.Chain
}

// checkHeld: every claim meets a disk that holds everything acknowledged. Otherwise it could give
// the same ids out again (I5).
func (k *walk) checkHeld() {
	held := k.config.Blocks(func(n NodeID) bool {
		if k.nodes[n] == nil {
			return false
		}
		end, _ := endOfLog(k.nodes[n].durable.load())
		return end.ID >= k.truth.acked
	})
	must(held, "I5", "entry %d is acknowledged, but too few disks of %v hold it", k.truth.acked, k.config)
}

// checkLeases: only one writer trusts its lease. If a fenced writer still trusted its lease,
// its reads could miss acknowledged entries (I8).
func (k *walk) checkLeases() {
	var valid *Writer
	for _, w := range k.writers {
		if w.ValidUntil() <= k.now {
			continue
		}
		if valid != nil {
			violated("I8", "%v and %v both trust their leases", valid.ID(), w.ID())
		}
		valid = w
		must(w.Commit() >= k.truth.acked, "I8", "%v trusts its lease but knows only the commit %d; %d is acknowledged", w.ID(), w.Commit(), k.truth.acked)
	}
}
