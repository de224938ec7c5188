package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/replication"
)

const (
	// SystemReplicasDefault is the most replicas that the system stream gets, unless a statement sets their number.
	SystemReplicasDefault = 5
	// SystemReplicasMax is the most replicas that a statement can set. Each replica makes changes of the catalog
	// slower.
	SystemReplicasMax = 9
	// SystemGrowsAfter is how long a cluster must have had five nodes before the system stream grows to five
	// replicas. While machines are being added, the first five may all be in one zone, or some may be about to leave.
	SystemGrowsAfter = time.Minute
)

// SystemSized sets how many replicas the system stream should have. The planner then moves them.
type SystemSized struct {
	Replicas int // 0 lets the catalog choose
}

func (f *Fold) sizeSystem(c *SystemSized) Outcome {
	f.now.widest = c.Replicas
	return Outcome{}
}

// placeSystem returns the system stream as it should be. Config.Old is nil if it stays as it is.
func (t *topology) placeSystem() (next Desc, changes bool) {
	d := t.snapshot.SystemDesc()
	if d.Config.Old != nil {
		return d, false
	}
	members, ok := t.spreadOut(&d)
	if !ok && t.wellOn(d.Config.Members) {
		members, ok = t.broughtHome(&d)
	}
	if replicas := t.systemReplicas(&d); replicas != len(d.Config.Members) || t.leaves(&d) {
		members, _ = t.place(request{Desc: &d, replicas: replicas, keep: true, margin: growthMargin})
		ok = len(members) == replicas && !slices.Equal(members, d.Config.Members)
	}
	// Without a connected majority of the new members, the catalog would be stuck until the move is reverted.
	if !ok || 2*len(t.where(members, (*site).isDown)) >= len(members) {
		return d, false
	}
	return d.with(members, d.Config.Members), true
}

// systemReplicas returns how many replicas the system stream should have: as many as a statement has set, or five. If
// there are too few nodes for that, it is the greatest odd number that fits, but the stream never shrinks below three
// replicas.
func (t *topology) systemReplicas(d *Desc) int {
	widest := t.snapshot.widest
	most, nodes := cmp.Or(widest, SystemReplicasDefault), 0
	if widest == 0 && t.view.Young && max(len(d.Config.Members), d.Recovery.TargetReplicas) <= replicasDefault {
		most = replicasDefault
	}
	for i := range t.sites {
		site := &t.sites[i]
		stays := site.stays || widest > 0 && !site.gone // a drain does not lower the number that a statement has set
		if !site.isClosed() || stays && d.Config.Has(site.id) {
			nodes++
		}
	}
	now, odd := min(len(d.Config.Members), most), nodes+nodes%2-1
	switch {
	case nodes >= most:
		return most
	case odd < replicasDefault:
		return max(now, min(d.Recovery.TargetReplicas, nodes)) // two replicas are better than one
	case widest == 0 && t.home != 0 && t.majorityRegion(d.Config.Members) == 0:
		return odd // an odd number is better: a region has a majority with two of three replicas, but not with two of four
	case odd < now && !t.leaves(d):
		return now
	}
	return odd
}

// SystemInfo is what a node tells another node that cannot read the system stream: which nodes hold that stream, and
// how to reach all nodes.
type SystemInfo struct {
	Config   replication.Configuration
	Recovery Recovery
	Nodes    []Node
}

// systemInfoFormat never changes: a SystemInfo does not name its version, and nodes of older releases exchange it too.
const systemInfoFormat = Version8

func (info *SystemInfo) format(c *coder) {
	c.configuration(&info.Config)
	c.recovery(&info.Recovery)
	repeated(c, &info.Nodes, 12, c.node)
}

// SystemInfo returns the SystemInfo of s.
func (s *Snapshot) SystemInfo() SystemInfo {
	return SystemInfo{Config: s.system, Recovery: s.recovery, Nodes: s.Nodes()}
}

// EncodeSystemInfo returns the bytes of a SystemInfo.
func EncodeSystemInfo(info SystemInfo) []byte { return encode(systemInfoFormat, info.format) }

// DecodeSystemInfo is the inverse of EncodeSystemInfo.
func DecodeSystemInfo(buf []byte) (info SystemInfo, err error) {
	err = decode(systemInfoFormat, buf, info.format)
	return info, err
}

// SystemConfiguration returns the configuration of the system stream of a cluster with
// these founders.
func SystemConfiguration(founders []Node) replication.Configuration {
	byName := slices.SortedFunc(slices.Values(founders), func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	c := replication.Configuration{Number: 1}
	for _, n := range byName[:min(len(byName), SystemReplicasDefault)] {
		c.Members = append(c.Members, n.ID)
	}
	slices.Sort(c.Members)
	return c
}
