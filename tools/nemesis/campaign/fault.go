package campaign

import (
	"fmt"
	"path"
	"slices"

	"github.com/walle-log/walle/internal/seaweedfs"
	"github.com/walle-log/walle/tools/rig"
)

// A Fault is one kind of trouble.
type Fault struct {
	Name    string
	Lane    Lane
	Strike  func(*Scene) (Strike, error)
	Prepare func(*Scene) error // runs before Strike, for work that would take long during other faults; may be nil
}

// A Lane is a group of faults of which only one is in effect at a time. In a storm, the faults of different lanes
// overlap. Each Service has its own lane.
type Lane string

// The lanes of the cluster.
const (
	Processes  Lane = "processes"
	Links      Lane = "links"
	Disks      Lane = "disks"
	Objects    Lane = "objects"
	Speed      Lane = "speed"      // all nodes are slow
	Elections  Lane = "elections"  // a workload replaces its own leaders, which must not disturb others
	Operations Lane = "operations" // an operator does one thing at a time, so no two disks are lost or damaged at once
)

// A Strike is a fault in effect.
type Strike struct {
	What string
	Hits []*rig.Server // the affected servers; the run times the recovery of each Progress that one of them leads
	Heal func() error  // ends the fault, and is called even after an error; nil if the fault is already over
}

// Surely returns a function for Strike.Heal that calls the given functions, and cannot fail.
func Surely(steps ...func()) func() error {
	return func() error {
		for _, step := range steps {
			step()
		}
		return nil
	}
}

// clusterFaults returns the faults of the nodes and the store that this run can have.
func (r *Run) clusterFaults() []Fault {
	nodes := r.nodeGroup()
	faults := slices.Concat(nodes.processFaults(Processes), nodes.linkFaults(Links), r.domainFaults(), r.slowFaults(), r.badDays())
	add := func(possible bool, lane Lane, name string, prepare func(*Scene) error, strike func(*Scene) (Strike, error)) {
		if possible {
			faults = append(faults, Fault{name, lane, strike, prepare})
		}
	}
	medium := r.Cluster.Medium()
	switched, s3, streams, spare := r.Site.Network != nil, r.Store != nil, len(r.streams) > 0, r.Nodes.Spares > 0

	add(true, Processes, "kill-majority", nil, killMajority)
	add(medium >= rig.BlockDevice, Processes, "power", nil, func(s *Scene) (Strike, error) { return s.cutPower(s.someNode()) })
	add(medium >= rig.BlockDevice, Processes, "power-all", nil, func(s *Scene) (Strike, error) { return s.cutPower(s.Cluster.Nodes...) })

	add(switched, Links, "halves", nil, halves)
	add(switched, Links, "bridge", nil, bridge)
	add(switched, Links, "lossy", nil, lossy)
	add(switched, Links, "throttle-all", nil, throttleAll)
	add(switched, Links, "clients", nil, cutClients)
	add(r.Nodes.Proxy, Links, "buffer", nil, buffer)

	add(medium >= rig.MemoryDisk, Disks, "disk-low", nil, fillReserve)
	add(medium >= rig.MemoryDisk, Disks, "disk-full", nil, fillDisks)
	add(rig.CanDelaySyncs(), Disks, "disk-slow", nil, slowDisk)
	add(rig.CanDelaySyncs(), Disks, "disk-hung", nil, hangDisk)
	add(rig.CanDelaySyncs(), Disks, "disk-hung-majority", nil, hangMajority)

	add(s3, Objects, "store-away", nil, storeFault("breaks every connection", seaweedfs.Fault{Away: true}))
	add(s3, Objects, "store-hung", nil, storeFault("takes requests, and never answers them", seaweedfs.Fault{Delay: forever}))
	add(s3, Objects, "store-lossy", nil, storeFault("loses half of its answers", seaweedfs.Fault{Loss: 0.5}))
	add(s3, Objects, "store-slow", nil, slowStore)
	add(s3, Objects, "store-kill", nil, killStore)

	add(true, Operations, "deploy", nil, nodes.deploy)
	add(true, Operations, "behind", nil, leaveBehind)
	add(spare && streams, Operations, "members", nil, changeMembers)
	add(spare && streams, Operations, "replicas", nil, addReplica)
	add(spare, Operations, "drain", nil, drainInVain)
	add(spare, Operations, "drain-fully", nil, drainFully)
	add(spare, Operations, "decommission", nil, decommission)
	add(r.CanRecover() && len(r.recoverable()) > 0, Operations, "recover", nil, recoverStreams)
	add(true, Operations, "wipe", nil, wipe)
	add(streams, Operations, "wipe-restart", nil, wipeAndRestart)
	add(streams, Operations, "damage", nil, damage)
	add(streams, Operations, "clone", takeSnapshot, clone)
	add(streams, Operations, "rollback", takeSnapshot, rollBack)
	add(switched, Operations, "move", meet, moveOne)
	add(switched, Operations, "move-several", meet, moveSeveral)
	return faults
}

// chooseFaults keeps only the faults that the configuration names, in the order in which it names them.
func (r *Run) chooseFaults() error {
	possible := append(r.clusterFaults(), r.faults...)
	r.faults = nil
	for _, pattern := range r.Faults {
		matching := slices.DeleteFunc(slices.Clone(possible), func(f Fault) bool {
			matches, _ := path.Match(pattern, f.Name)
			return !matches
		})
		if len(matching) == 0 {
			return fmt.Errorf("no fault is called %q; with this machine and these flags there are %v", pattern, possible)
		}
		r.AddFaults(matching...)
	}
	r.Say("faults: %v", r.faults)
	return nil
}

func (f Fault) String() string { return f.Name }
