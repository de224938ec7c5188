package state

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// ClusterRecovered lets a cluster continue after it has permanently lost a majority of the nodes with the catalog.
// From then on, one surviving node's copy of the catalog is the valid one. Changes that this copy lacks are lost.
type ClusterRecovered struct {
	Survivor replication.NodeID       // the node whose copy of the system stream is used
	System   replication.ConfigNumber // the number of the configuration in which Survivor is the only member
	Lost     []replication.NodeID     // nodes that must never come back
	// ComparesCopies makes each stream wait until the copies on all remaining nodes have been compared. It is false
	// in entries from before Version6, which trust the members that the recovered catalog lists.
	ComparesCopies bool
	Joined         []Node // remaining nodes that have joined since the last change that the survivor knows
	// Archives are the locations that the archive has had since the survivor's last change, in order. They need Version8.
	Archives []Location
}

// EncodeRecovery is like EncodeChange, but uses the oldest format that can store all of ch. The entry may be appended
// to a log that any release has written, before the cluster's version can rise.
func EncodeRecovery(req RequestID, ch *ClusterRecovered) []byte {
	if len(ch.Archives) > 0 {
		return EncodeChange(Version8, req, ch)
	}
	return EncodeChange(Version6, req, ch)
}

// PredatesArchives reports whether a stored catalog is too old for ClusterRecovered.Archives, because its format
// cannot store an archive.
func (s *Snapshot) PredatesArchives() bool { return s.cluster < Version7 }

// RecoveryGap is how far a recovery raises the ids of streams and the numbers of configurations. The lost nodes may
// have issued some that the survivor does not know, and other nodes may hold data under them. No stream goes through
// that many configurations. But the survivor may have missed more changes than that, so a search that finds a higher
// id skips further (IDsSkipped).
const RecoveryGap = 1 << 20

func (f *Fold) recoverCluster(c *ClusterRecovered) Outcome {
	for _, n := range c.Joined {
		// A survivor that has never saved a catalog knows only the founders, so add it.
		if n.ID == c.Survivor && f.now.nodeIndex(n.ID) < 0 {
			f.announce(&NodeAnnounced{Node: n})
		}
	}
	if f.now.nodeIndex(c.Survivor) < 0 || c.System <= f.now.system.Number {
		return Outcome{Err: ErrMovedOn}
	}
	written := VersionPlacement
	if c.ComparesCopies {
		written = Version6
	}
	f.now.cluster = max(f.now.cluster, written)
	survivor, _ := f.now.NodeByID(c.Survivor)
	// The survivor has written this entry, so it supports this version, even if its announcement was lost.
	survivor.Newest = max(survivor.Newest, written)
	f.putNode(survivor)
	f.now.unseen += RecoveryGap
	f.now.archive.Timelines.end()
	for _, at := range c.Archives {
		at.ID = f.now.archive.Newest + 1
		f.changeArchive(&ArchiveChanged{Action: IntroduceLocation, Location: at})
		f.changeArchive(&ArchiveChanged{Action: UseLocation, Location: at})
	}
	if f.now.archive.Rival == "" {
		f.now.archive.Signed = 0
	}
	system := f.now.SystemDesc().survivedBy([]replication.NodeID{c.Survivor}, c.System)
	f.now.system, f.now.recovery, f.now.backfill = system.Config, system.Recovery, Backfill{}
	for _, n := range c.Lost {
		f.changeNode(&NodeChanged{ID: n, State: NodeDropped}) // no effect on a node that was dropped before
	}
	for _, n := range c.Joined {
		if f.now.nodeIndex(n.ID) < 0 {
			f.announce(&NodeAnnounced{Node: n})
		}
	}
	if c.ComparesCopies {
		f.now.restoring = nil // a lost change may have finished a restore, so its node must not abandon the stream
		f.now.unsearched = f.now.Remaining()
		f.now.lastLost = f.now.lastID()
	}
	f.recoverPreparations()
	remaining := f.now.Remaining()
	for _, old := range f.now.byID.Values() {
		if c.ComparesCopies {
			d := *old
			// The limits are recorded as removed, so that CREATE OR ALTER neither sets them again nor fails.
			if f.now.cluster >= Version14 {
				d.FormerRetention.Age = formerLimit(d.FormerRetention.Age, d.Retention.Age, 0)
				d.FormerRetention.Bytes = formerLimit(d.FormerRetention.Bytes, d.Retention.Bytes, 0)
			}
			d.Retention = Retention{} // a lost change may have raised the limits
			d.doubtPosition()
			f.beginRecovery(d, remaining, true)
			continue
		}
		d := old.without(c.Lost)
		f.replace(old, &d)
	}
	return Outcome{}
}

// without returns d as it continues after the given nodes are lost. If d has no replica on any other node, it keeps
// its members, and can only be dropped.
func (d Desc) without(lost []replication.NodeID) Desc {
	left := func(n replication.NodeID) bool { return !slices.Contains(lost, n) }
	survivors := slices.DeleteFunc(slices.Clone(d.Config.Nodes()), func(n replication.NodeID) bool { return !left(n) })
	number := d.Config.Number + RecoveryGap
	if len(survivors) > 0 && len(survivors) <= SurvivorsMax && !d.Config.Majority(left) {
		return d.survivedBy(survivors, number)
	}
	d.Config.Number = number
	return d
}

// DroppedSince lists the streams that were dropped between an older snapshot and s. It considers the streams of the
// older snapshot, and those with a replica on this node: the node may have created a replica after it saved that
// snapshot, and then crashed.
//
// If s includes the entry that created a stream but lacks the stream, the stream was dropped. The exception is a
// stream that a recovery of the catalog may have lost. Such a stream counts as dropped only if the older snapshot
// lists it and follows the same recovery.
func (s *Snapshot) DroppedSince(old *Snapshot, hosted []replication.StreamID) (dropped []replication.StreamID) {
	for _, d := range old.byID.Values() {
		hosted = append(hosted, d.ID)
	}
	high := s.lastID()
	for _, id := range hosted {
		lost := s.MayHaveLost(id) || s.IsBeyondGap(id)
		if old.Has(id) {
			lost = !s.SameRecovery(old)
		}
		if !s.Has(id) && !lost && firstStream < id && id <= high {
			dropped = append(dropped, id)
		}
	}
	return dropped
}

// SameRecovery reports whether two snapshots follow the same last recovery of the catalog, or none. Counting
// recoveries is not enough. If a recovery starts from a node that has missed an earlier recovery, it begins a second
// history.
func (s *Snapshot) SameRecovery(o *Snapshot) bool {
	return s.system.Recovered == o.system.Recovered && slices.Equal(s.recovery.Survivors, o.recovery.Survivors)
}

// VoidsSystem reports whether a replica of the system stream predates that stream's last recovery. The survivor's own
// replica does not, because it has promised a term in order to write the recovery.
func (s *Snapshot) VoidsSystem(replica replication.State) bool {
	return replica.Config.Number < s.system.Recovered
}
