package datadir

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

// Identity identifies the node whose data a directory holds.
type Identity struct {
	// NodeID is chosen at random when the directory is made, and never changes.
	NodeID replication.NodeID
	// Name and Cluster are empty until Form.
	Name    string // the node's name in its cluster
	Cluster uint64 // the cluster's number, the same on all its nodes; 0 until Form
}

// Formed reports whether the directory belongs to a node of a cluster yet.
func (i Identity) Formed() bool { return i.Cluster != 0 }

func (i Identity) String() string {
	if !i.Formed() {
		return fmt.Sprintf("node %v of no cluster yet", i.NodeID)
	}
	return fmt.Sprintf("node %s (%v) of cluster %016x", i.Name, i.NodeID, i.Cluster)
}

// newNodeID returns a random id above 1000. Lower ids are reserved for test scripts.
func newNodeID() replication.NodeID {
	for {
		var b [8]byte
		rand.Read(b[:]) // never fails
		if id := replication.NodeID(binary.LittleEndian.Uint64(b[:])); id > 1000 {
			return id
		}
	}
}

// stamp is the content of a directory's stamp file.
type stamp struct {
	format   int // the version of the whole directory: its stamp, keys and values
	identity Identity
	created  bool // see Dir.Created
}

// The formats of a directory. A release refuses a directory whose format is newer than it knows.
const (
	// In format 1 each entry had a key of its own. Such values can still be read, so Open only updates the stamp.
	packFormat = 2
	// journalFormat has a journal in the place of Pebble's log.
	journalFormat = 3
	// NewestFormat is the newest cluster version that this program supports. From 11 on, the format is the cluster version
	// that the node has reached. So a release can refuse newer data without opening the database, which would replay
	// and rewrite the journal.
	NewestFormat = 14
)

const stampTitle = "WALLE data directory, format "

// errNewer means that a later release wrote the stamp. Only its first line can be read.
var errNewer = errors.New("written by a later release")

// String returns the content of the stamp file. It is text, so that an operator can see
// which node owns the directory:
//
//	WALLE data directory, format 2
//	node 9a3f0c51d2e84b76
//	name "n1"
//	cluster 53c0b1a2e5d1f7c8
//	created true
//	checksum 0f1e2d3c4b5a6978
func (s stamp) String() string {
	text := fmt.Sprintf("%s%d\nnode %016x\nname %q\ncluster %016x\ncreated %t\n", stampTitle, s.format,
		uint64(s.identity.NodeID), s.identity.Name, s.identity.Cluster, s.created)
	return fmt.Sprintf("%schecksum %016x\n", text, xxhash.Sum64String(text))
}

// parseStamp is the inverse of String. It accepts only text that String has made.
func parseStamp(text []byte) (s stamp, err error) {
	title, _, _ := bytes.Cut(text, []byte("\n"))
	if n, err := fmt.Sscanf(string(title), stampTitle+"%d", &s.format); n != 1 {
		return s, fmt.Errorf("its first line is not a stamp's: %w", err)
	}
	if s.format > NewestFormat {
		return s, fmt.Errorf("format %d, and this release knows up to %d: %w", s.format, NewestFormat, errNewer)
	}
	var node uint64
	_, err = fmt.Sscanf(string(text), stampTitle+"%d\nnode %x\nname %q\ncluster %x\ncreated %t\n",
		&s.format, &node, &s.identity.Name, &s.identity.Cluster, &s.created)
	if err != nil {
		return stamp{}, err
	}
	s.identity.NodeID = replication.NodeID(node)
	if s.String() != string(text) {
		return stamp{}, errors.New("value does not match its checksum")
	}
	return s, nil
}
