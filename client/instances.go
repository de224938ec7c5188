package client

import (
	"maps"
	"slices"
	"time"
)

// Instance is what one instance of a service has last announced about itself.
type Instance struct {
	Name       string              // its Options.Name
	Version    string              // its Options.Version
	Age        time.Duration       // since the announcement arrived
	Partitions []InstancePartition // its running partitions, sorted by name; none after HandOver
}

// InstancePartition describes a partition on one instance.
type InstancePartition struct {
	Stream  string
	Leading bool
	Ready   bool  // it has caught up, and could take over at once
	Lag     int64 // see [Replica.Lag]

	// Checkpoint has Age and Overdue only if the instance leads the partition. Its Err keeps only the error's
	// text.
	Checkpoint CheckpointStatus
}

// Instances lists the live instances of the service, including this one, in the order of their names. It makes no
// request: instances announce themselves at least every two seconds, and drop out after seven seconds of silence at
// most. An instance that is ReadOnly is not listed, and gets an empty list.
//
// The list is a hint. It lacks the instances that are down or cut off, and those that a new instance has not heard yet.
func (ps *Partitions) Instances() []Instance {
	var all []Instance
	instances := ps.presence.roster.Load().instances
	for _, name := range slices.Sorted(maps.Keys(instances)) {
		if i := instances[name]; now() < i.expires {
			all = append(all, ps.describe(name, i))
		}
	}
	return all
}

func (ps *Partitions) describe(name string, i *instance) Instance {
	described, leads := Instance{Name: name, Version: i.Version, Age: now() - i.heard}, setOf(i.Leads)
	failures := i.failuresByStream()
	for _, s := range slices.Sorted(maps.Keys(i.streams)) {
		p := InstancePartition{Stream: string(s), Leading: leads[s], Ready: i.isReady(s), Lag: i.Lags[s]}
		p.Checkpoint = CheckpointStatus{Age: i.elapsed(i.AgesMS[s]), Overdue: i.elapsed(i.OverdueMS[s]), Err: failures[s]}
		described.Partitions = append(described.Partitions, p)
	}
	return described
}

// details is the part of an announcement that does not affect who leads. A change in the details does not trigger
// an announcement, and is sent with the next one.
type details struct {
	Version string           `json:"version,omitempty"`
	Leads   []stream         `json:"leads,omitempty"`
	Lags    map[stream]int64 `json:"lags"` // only the lags that are not zero
	Names   nameReport       `json:"names,omitzero"`
	needs
	checkpointReport
}

func (ps *Partitions) details(behind []stream) details {
	status := ps.Status()
	d := details{Version: ps.opts.Version, Lags: make(map[stream]int64), Names: ps.nameReport()}
	d.needs, d.checkpointReport = needsOf(ps.list(), setOf(behind)), reportCheckpoints(status)
	for _, s := range status {
		if s.Leading {
			d.Leads = append(d.Leads, stream(s.Stream))
		}
		if s.Lag > 0 {
			d.Lags[stream(s.Stream)] = s.Lag
		}
	}
	return d
}
