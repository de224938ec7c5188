package placesim

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

var (
	seedFlag    = flag.Uint64("seed", 0, "simulate only the fleet of this seed")
	nodesFlag   = flag.Int("nodes", 12, "with -seed: about how many nodes the fleet begins with")
	streamsFlag = flag.Int("streams", 1000, "with -seed: how many streams it begins with")
)

const (
	usualDisk = 1 << 40
	// The disks begin at firstFill on average. The operator adds a host to a zone that exceeds highFill.
	firstFill, highFill = 0.55, 0.7
	// movedMax limits the bytes moved in a year, as a multiple of the least possible.
	movedMax = 1.5
)

func TestYear_Slow(t *testing.T) {
	longtest.Slow(t)
	run := func(seed uint64, nodes, streams int) {
		t.Run(fmt.Sprintf("seed=%d,nodes=%d,streams=%d", seed, nodes, streams), func(t *testing.T) {
			newFleet(t, seed, nodes, streams).liveYear()
		})
	}
	if *seedFlag != 0 {
		run(*seedFlag, *nodesFlag, *streamsFlag)
		return
	}
	for seed := range longtest.Or[uint64](4, 40) {
		nodes := []int{3, 6, 12, 24}[seed%4]
		run(seed+1, nodes, 100+30*nodes)
	}
	if longtest.Wanted() {
		run(1, 100, 10_000)
	}
}

// newFleet returns a fleet at rest. It has one or three regions with one or three zones each, and hosts with up to four
// disks that differ by a factor of up to four.
func newFleet(t *testing.T, seed uint64, nodes, streams int) *fleet {
	f := &fleet{T: t, random: rand.New(rand.NewPCG(seed, 0)), sizes: make(map[replication.StreamID]float64)}
	f.byID = map[replication.StreamID]*stream{replication.SystemStream: {}}
	layouts := [][2]int{{1, 1}, {1, 3}, {3, 1}, {3, 3}}
	if nodes < 9 {
		layouts = layouts[:3]
	}
	layout := pick(f, layouts)
	regions, zones := layout[0], layout[0]*layout[1]
	disks := min(1+f.random.IntN(4), nodes/max(zones, 3))
	for host := 0; len(f.nodes) < nodes; host++ {
		f.buyHost(fmt.Sprint("r", host%regions), fmt.Sprint("z", host%zones), disks)
	}
	var founders []state.Node
	for _, n := range f.nodes {
		founders = append(founders, n.Node)
	}
	f.fold = state.NewFold(founders)
	f.apply(&state.NodeAnnounced{Node: founders[0]}) // raises the cluster's version
	f.usualSize = usualDisk * float64(nodes) / float64(streams) / 50
	f.create(streams)
	for fillOf(f.nodes) < firstFill {
		f.grow(func(*stream) float64 { return 0.08 })
		f.provide()
		if len(f.nodes) > len(founders) { // the smallest zone limits the fill
			break
		}
	}
	f.moved, f.least = 0, 0
	return f
}

func pick[T any](f *fleet, from []T) T { return from[f.random.IntN(len(from))] }

func fillOf(nodes []*node) float64 {
	var used, disks float64
	for _, n := range nodes {
		used, disks = used+n.used, disks+n.disk
	}
	return used / disks
}

func (f *fleet) liveYear() {
	events := []func(*node){f.join, f.drain, f.lose, f.outage, f.interruptedDrain}
	for f.week = 1; f.week <= 52; f.week++ {
		f.create(len(f.streams) / 200)
		f.grow(func(s *stream) float64 { return s.growth })
		f.provide()
		if f.week%13 == 0 {
			f.checkNewPlanner()
		}
		if f.random.IntN(3) == 0 {
			pick(f, events)(pick(f, f.where((*node).serves)))
		}
	}
	f.Logf("%d nodes and %d streams in the end; the fullest disk had %.0f%%; moved %.1f TiB, %.2f times the least",
		len(f.where((*node).serves)), len(f.streams), 100*f.fullest, f.moved/(1<<40), f.moved/f.least)
	if f.moved > movedMax*f.least {
		f.Error("too many bytes have moved")
	}
}

// create adds streams whose sizes differ by a factor of up to 250. A few have five replicas, stay in a region, are
// pinned, or grow fast.
func (f *fleet) create(count int) {
	v, serving := f.viewOfDisks(), f.where((*node).serves)
	for range count {
		req, kind := state.CreateRequest{Name: fmt.Sprint("s", len(f.streams))}, f.random.IntN(50)
		switch {
		case len(serving) < 12:
		case kind < 3:
			req.Replicas = 5
		case kind < 10:
			req.Regions = []string{pick(f, serving).Region}
		}
		created, err := state.NewStream(f.fold.Now(), req, v)
		if err != nil {
			f.failf("%v", err)
		}
		s := &stream{growth: 0.03 * math.Pow(f.random.Float64(), 3), copies: make(map[replication.NodeID]float64)}
		if kind == 10 {
			created.Pinned, s.pins = true, created.Members
		}
		s.id = f.apply(created).ID
		f.streams, f.byID[s.id] = append(f.streams, s), s
		f.resize(s, f.usualSize*math.Exp2(8*f.random.Float64()-5))
	}
}

func (f *fleet) grow(by func(*stream) float64) {
	for _, s := range f.streams {
		f.resize(s, f.sizes[s.id]*(1+by(s)))
	}
	f.checkDisks()
}

func (f *fleet) resize(s *stream, bytes float64) {
	d, _ := f.fold.Now().StreamByID(s.id)
	f.sizes[s.id] = math.Round(bytes)
	for _, n := range d.Config.Members {
		f.setCopy(s, n, f.sizes[s.id])
	}
}

func (f *fleet) buyHost(region, zone string, disks int) []*node {
	first := len(f.nodes)
	for range disks {
		id := len(f.nodes) + 1
		f.nodes = append(f.nodes, &node{disk: usualDisk * pick(f, []float64{0.5, 1, 1, 2}), Node: state.Node{
			ID: replication.NodeID(id), Name: fmt.Sprint("n", id), Newest: state.VersionNewest,
			Region: region, Zone: zone, Host: fmt.Sprint("h", first),
		}})
	}
	return f.nodes[first:]
}

// neighbours returns the serving nodes within a distance of n.
func (f *fleet) neighbours(n *node, within state.Distance) []*node {
	return f.where(func(o *node) bool { return o.serves() && n.DistanceTo(o.Node) <= within })
}

// provide is the operator, who watches zones and not disks: the planner has to keep each disk from filling. Only in a
// zone with up to five hosts, where the spread leaves it little choice, a single host counts too. Hosts are bought in
// batches, also for the zones that would need them soon. provide returns with the fleet at rest.
func (f *fleet) provide() {
	serving, limit := f.where((*node).serves), highFill
	if slices.ContainsFunc(serving, func(n *node) bool { return fillOf(f.neighbours(n, state.SameZone)) > highFill }) {
		limit = highFill - 0.05
	}
	var added []*node
	for _, n := range serving {
		zone, hosts := f.neighbours(n, state.SameZone), make(map[string]bool)
		for _, o := range zone {
			hosts[o.Host] = true
		}
		isNew := func(o *node) bool { return slices.Contains(added, o) }
		hostIsFull := len(hosts) <= 5 && fillOf(f.neighbours(n, state.SameHost)) > 0.85 && !slices.ContainsFunc(zone, isNew)
		if fillOf(zone) > limit || hostIsFull {
			added = append(added, f.announceHost(n)...)
		}
	}
	f.shift(added)
}

// join adds a host to the zone of n.
func (f *fleet) join(n *node) { f.shift(f.announceHost(n)) }

func (f *fleet) announceHost(beside *node) []*node {
	added := f.buyHost(beside.Region, beside.Zone, 1+f.random.IntN(2))
	for _, n := range added {
		f.apply(&state.NodeAnnounced{Node: n.Node})
	}
	return added
}

// shift lets the fleet come to rest after some nodes have come or gone. The least that must move for it is what these
// nodes lose or what they gain, whichever is more.
func (f *fleet) shift(nodes []*node, meanwhile ...func()) {
	held, used := make([]float64, len(nodes)), make([]float64, len(nodes))
	for i, n := range nodes {
		held[i], used[i] = f.held(n), n.used
	}
	for _, do := range meanwhile {
		do()
	}
	f.rest()
	var lost, gained float64
	for i, n := range nodes {
		lost, gained = lost+max(held[i]-f.held(n), 0), gained+max(n.used-used[i], 0)
	}
	f.least += max(lost, gained)
}

// held returns the bytes of the streams that are meant to be on n.
func (f *fleet) held(n *node) (bytes float64) {
	for d := range f.fold.Now().Held(n.ID) {
		if slices.Contains(d.Config.Members, n.ID) {
			bytes += f.sizes[d.ID]
		}
	}
	return bytes
}

// retire takes n out for good. The operator adds a host for it unless the forecast says that all replicas can move.
func (f *fleet) retire(n *node, to state.NodeState) []*node {
	nodes := []*node{n}
	for {
		forecast := f.fold.Now().AfterDrain(f.view(), n.ID)
		if len(forecast.NoNode)+len(forecast.NoRoom)+len(forecast.Narrowed) == 0 {
			break
		}
		if len(nodes) > 30 {
			f.failf("more nodes do not help the drain of %s: %v", n.Name, forecast.NoRoom)
		}
		nodes = append(nodes, f.announceHost(n)...)
	}
	n.retired, n.away = true, to == state.NodeDropped
	f.apply(&state.NodeChanged{ID: n.ID, State: to})
	return nodes
}

func (f *fleet) lose(n *node) { f.shift(f.retire(n, state.NodeDropped)) }

func (f *fleet) drain(n *node) {
	f.shift(f.retire(n, state.NodeDraining))
	if !f.fold.Now().Drained(n.ID) {
		f.failf("the drain of %s was forecast to end, but %d replicas stay", n.Name, f.fold.Now().Replicas(n.ID))
	}
	f.apply(&state.NodeChanged{ID: n.ID, State: state.NodeDroppedIfUnused})
}

// outage takes away a node, its host, its zone or its region, until the repairs have ended.
func (f *fleet) outage(n *node) {
	nodes := f.neighbours(n, state.Distance(f.random.IntN(int(state.OtherRegion))))
	for _, away := range []bool{true, false} {
		for _, n := range nodes {
			n.away = away
		}
		f.shift(nodes)
	}
}

// interruptedDrain has another node fail while the first copies of a drain are under way.
func (f *fleet) interruptedDrain(n *node) {
	other := pick(f, f.where(func(o *node) bool { return o.serves() && o != n }))
	nodes := append(f.retire(n, state.NodeDraining), other)
	f.shift(nodes, func() {
		f.tick(f.view())
		other.away = true
	})
	other.away = false
	f.shift(nodes)
}
