package campaign

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
)

// A Scene is a Run together with the state of one lane of faults, such as its random numbers. Only one goroutine uses
// it.
type Scene struct {
	*Run
	Operator *Operator
	Rand     *rand.Rand
	Lasts    time.Duration // how long the present fault is to last
	Alone    bool          // nothing else disturbs the run meanwhile

	snapshot snapshot // the last one taken
}

// fork returns a scene for another goroutine.
func (s *Scene) fork() *Scene {
	return &Scene{Run: s.Run, Operator: s.Operator, Rand: rand.New(rand.NewPCG(s.Rand.Uint64(), 0))}
}

// Pick returns a random element.
func Pick[T any](s *Scene, from []T) T { return from[s.Rand.IntN(len(from))] }

func shuffled[T any](s *Scene, list []T) []T {
	list = slices.Clone(list)
	s.Rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// UpTo returns a random duration.
func (s *Scene) UpTo(most time.Duration) time.Duration {
	return time.Duration(s.Rand.Float64() * float64(most))
}

// Wait waits for d, or until the run is stopped.
func (s *Scene) Wait(d time.Duration) { backoff.Sleep(s.Operator.Context, d) }

// Leader returns one of the given servers that is the Leader of some Progress, or a random one if none of them is.
func (s *Scene) Leader(among []*rig.Server) *rig.Server {
	other := Pick(s, among)
	for _, p := range shuffled(s, s.tracked) {
		if leader := p.Leader.Load(); slices.Contains(among, leader) {
			return leader
		}
	}
	return other
}

// Victim returns one of the given servers at random, with a preference for leaders.
func (s *Scene) Victim(among []*rig.Server) *rig.Server {
	return Pick(s, []*rig.Server{s.Leader(among), Pick(s, among)})
}

func (s *Scene) someNode() *rig.Node { return s.nodeOf(s.Victim(Servers(s.Cluster.Members()...))) }

func (s *Scene) majority() []*rig.Node {
	members := shuffled(s, s.Cluster.Members())
	return members[:len(members)/2+1]
}

func (r *Run) nodeOf(server *rig.Server) *rig.Node {
	return r.Cluster.Nodes[slices.Index(Servers(r.Cluster.Nodes...), server)]
}

// Servers returns the servers of nodes.
func Servers(nodes ...*rig.Node) (servers []*rig.Server) {
	for _, n := range nodes {
		servers = append(servers, n.Server)
	}
	return servers
}
