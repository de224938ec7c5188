package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// Dump is what a backup keeps of a Snapshot. It is sent and stored as JSON, so the names of its fields are part of the
// backup format. Readers refuse fields that they do not know. Give a new field omitempty: older programs can then
// read every backup that does not use the feature.
type Dump struct {
	ClusterDump
	Streams []StreamDump
}

// ClusterDump is the part of a Dump that is not about a single stream.
type ClusterDump struct {
	Began time.Time // the dump has every change that was acknowledged before this time
	// Nodes has the identities of all nodes that the cluster has ever had. The founders stay on the list, so two
	// dumps come from the same cluster if they share a node.
	Nodes []string
	// Settled is an id up to which no new stream can appear. If a stream with such an id is not in the dump, it was
	// dropped.
	Settled     replication.StreamID `json:",omitempty"`
	NameChanges []NameChange         `json:",omitempty"`
	Rights      *rights.Dump         `json:",omitempty"`
}

// StreamDump is a Desc in a Dump.
type StreamDump struct {
	Name           string
	ID             replication.StreamID
	Created        time.Time
	Replicas       int // 0 is the default
	LeaseMS        int64
	MaxLeaseMS     int64 `json:",omitempty"` // 0 is no limit
	RetentionMS    int64 // 0 is no limit
	RetentionBytes int64
	Regions        []string           `json:",omitempty"`
	Access         *rights.AccessDump `json:",omitempty"`
	Schema         *Schema            `json:",omitempty"`
	Indexes        Indexes            `json:",omitempty"`
	Shared         bool               `json:",omitempty"`
	Metrics        bool               `json:",omitempty"`
	RowRetries     bool               `json:",omitempty"`
	Independent    bool               `json:",omitempty"`
	ExpiringKeys   bool               `json:",omitempty"`
	Service        string             `json:",omitempty"`
	FormerColumns  []FormerColumn     `json:",omitempty"`

	LocalRetentionMS int64 `json:",omitempty"`
	LocalBytes       int64 `json:",omitempty"`
	Archived         bool  `json:",omitempty"` // some of its entries are in the archive

	Abandoned LostRanges `json:",omitempty"`

	// RemovedRetention is not set by Snapshot.Dump. "walle backup" gets it from RemovedRetentions instead.
	RemovedRetention Retention `json:",omitzero"`

	// DumpStream does not set the counter. Snapshot.Dump sets only its field Counted, so that release 0.8 can still
	// make backups.
	SavedCounter
}

// Dump returns all that a backup needs of s, including the password verifiers. The parameter began is a time before s
// was read.
func (s *Snapshot) Dump(began time.Time) *Dump {
	d := &Dump{ClusterDump: ClusterDump{
		Began:       began.UTC().Truncate(time.Microsecond),
		Settled:     s.lastID(),
		NameChanges: s.nameChanges,
		Rights:      s.rights.Dump(),
	}}
	for _, n := range Except(slices.Concat(s.dropped, s.NodeIDs()), nil) {
		d.Nodes = append(d.Nodes, fmt.Sprintf("%016x", uint64(n)))
	}
	for _, r := range s.restoring {
		d.Settled = min(d.Settled, r.id-1)
	}
	s.byID.Scan(func(_ replication.StreamID, desc *Desc) bool {
		if desc.IsNameless() { // the table may be published later
			d.Settled = min(d.Settled, desc.ID-1)
		} else if desc.Consumer == nil {
			stream := s.DumpStream(desc)
			stream.Counted, stream.RemovedRetention = desc.Counted.Last, Retention{}
			d.Streams = append(d.Streams, stream)
		}
		return true
	})
	return d
}

// RemovedRetentions returns the RemovedRetention of each stream that has one. A Dump leaves these out.
func (s *Snapshot) RemovedRetentions() map[replication.StreamID]Retention {
	all := make(map[replication.StreamID]Retention)
	for d := range s.Streams() {
		if removed := d.RemovedRetention(); removed != (Retention{}) {
			all[d.ID] = removed
		}
	}
	return all
}

// DumpStream returns what a backup keeps of a stream.
func (s *Snapshot) DumpStream(d *Desc) StreamDump {
	access := s.rights.DumpAccess(d.Access)
	replicas := max(len(d.Config.Members), d.Recovery.TargetReplicas)
	if d.Recovery.Survivors == nil && d.Recovery.TargetReplicas == replicasDefault {
		replicas = 0 // the stream was created with the default number while there were too few nodes
	}
	return StreamDump{
		Name: d.Name, ID: d.ID, Created: d.CreatedAt, Replicas: replicas, LeaseMS: d.Lease.Milliseconds(),
		RetentionMS: d.Retention.Age.Milliseconds(), RetentionBytes: d.Retention.Bytes, Regions: d.Regions,
		MaxLeaseMS: d.MaxLease.Milliseconds(), Access: &access, Schema: d.schemaAfterAbandon(), Shared: d.Shared,
		Metrics: d.Metrics == On, RowRetries: d.RowRetries == On, FormerColumns: d.FormerColumns,
		LocalRetentionMS: d.Local.Age.Milliseconds(), LocalBytes: d.Local.Bytes, Archived: !d.Extent().Empty(),
		Indexes: d.Indexes.Created(), Abandoned: d.Lost(), Independent: d.Independent == On, ExpiringKeys: d.ExpiringKeys == On,
		RemovedRetention: d.RemovedRetention(), Service: d.Service,
	}
}

// Options returns the options that DumpStream has saved.
func (d StreamDump) Options() Options {
	duration := func(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
	return Options{
		Lease: duration(d.LeaseMS), MaxLease: duration(d.MaxLeaseMS),
		Retention: Retention{Age: duration(d.RetentionMS), Bytes: d.RetentionBytes},
		Local:     Retention{Age: duration(d.LocalRetentionMS), Bytes: d.LocalBytes},
		Metrics:   SwitchTo(d.Metrics), RowRetries: SwitchTo(d.RowRetries),
		Independent: SwitchTo(d.Independent), ExpiringKeys: SwitchTo(d.ExpiringKeys), Service: d.Service,
	}
}
