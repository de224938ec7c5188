package catalog

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// After a recovery, the node is the only member of the system stream, so no other node can send it entries. Its saved
// catalog may include entries that its replica lacks, because the node has read them from other members. In that case
// its log has to begin after the saved catalog, and the other nodes fetch that saved catalog (install.go).

// prepareSystem rewrites a node's replica of the system stream so that it can continue as the only member, in config.
func prepareSystem(s *state.Snapshot, disk Disk, self replication.NodeID, config replication.Configuration) error {
	saved, err := savedPosition(disk)
	if err != nil {
		return fmt.Errorf("read the saved catalog: %w", err)
	}
	log, _, err := disk.Load(replication.SystemStream)
	if err != nil {
		return err
	}
	state := log.State
	member := s.System().Has(self) && !s.VoidsSystem(state)
	write := replication.Write{Stream: replication.SystemStream, Seq: 1, Below: saved.ID + 1, Commit: max(log.Commit, saved.ID), State: &state}
	switch gaps := state.Gaps; {
	// Start an empty log after the saved catalog. A former member loses nothing by that, because its saved catalog
	// covers its replica's committed entries.
	case !member || !reaches(disk, log, saved):
		state = replication.State{Config: config, Promised: 1, Released: true, History: replication.History(nil).Extend(1, saved.ID+1)}
		write.Truncate, write.Above, write.Commit = true, saved.ID, saved.ID
	case len(gaps) == 0:
		return nil
	case gaps[len(gaps)-1].Hi > saved.ID:
		return fmt.Errorf("this node has not fetched entry %d of the system stream, so use another remaining node", gaps[len(gaps)-1].Hi)
	default:
		state.Gaps, state.History = nil, state.History.Trimmed(saved.ID)
	}
	state.First, state.Base = saved.ID+1, saved
	return writeDurably(disk, write)
}

func writeDurably(disk Disk, write replication.Write) error {
	pending, err := disk.Apply([]replication.Write{write}, true)
	if err != nil {
		return err
	}
	return pending.Wait()
}

// cutDoubtful truncates the system stream's log before the first change that is not known to be committed, and that
// would do harm if the recovery committed it. Such a change may have failed long ago. If it is a drop, the cluster may
// have gone on using the stream or the node. If it creates a stream, the cluster may have given the same id to another
// stream.
func cutDoubtful(disk Disk) error {
	saved, err := savedPosition(disk)
	if err != nil {
		return err
	}
	log, _, err := disk.Load(replication.SystemStream)
	if err != nil {
		return err
	}
	var cut replication.EntryID
	scan := disk.Scan(node.ScanRequest{Stream: replication.SystemStream, From: max(log.Commit, saved.ID) + 1, To: math.MaxInt64})
	for cut == 0 && scan.Next() {
		if _, ch, err := state.DecodeChange(scan.Entry().Data); err == nil && (givesUpEntries(ch) || takesID(ch)) {
			cut = scan.Entry().ID
		}
	}
	if err := errors.Join(scan.Err(), scan.Close()); err != nil || cut == 0 {
		return err
	}
	log.State.History = log.State.History.UpTo(cut - 1)
	return writeDurably(disk, replication.Write{Stream: replication.SystemStream, Seq: 1, State: &log.State, Truncate: true, Above: cut - 1})
}

func givesUpEntries(ch state.Change) bool {
	switch ch := ch.(type) {
	case *state.StreamDropped:
		return true
	case *state.TablesChanged:
		return slices.ContainsFunc(ch.Tables, func(t state.TableChange) bool { return t.Dropped })
	case *state.StreamRestored:
		return ch.Step == state.RestoreAbandoned
	case *state.NodeChanged:
		return ch.State >= state.NodeDropped
	}
	return false
}

func takesID(ch state.Change) bool {
	switch ch := ch.(type) {
	case *state.StreamCreated:
		return true
	case *state.TablesChanged:
		return slices.ContainsFunc(ch.Tables, func(t state.TableChange) bool { return t.Created != nil })
	case *state.StreamRestored:
		return ch.Step == state.RestoreBegun
	}
	return false
}

// savedPosition returns the last entry of the system stream that a node's saved catalog includes.
func savedPosition(meta Meta) (replication.Position, error) {
	buf, ok, err := meta.Meta(metaFold)
	if err != nil || !ok {
		return replication.Position{}, err
	}
	f, err := state.LoadFold(buf, nil)
	if err != nil {
		return replication.Position{}, err
	}
	return f.Position(), nil
}

// reaches reports whether a replica of the system stream extends to the committed entry p.
func reaches(storage node.Storage, log replication.Loaded, p replication.Position) bool {
	if log.Commit >= p.ID || slices.ContainsFunc(log.State.Gaps, func(g replication.Gap) bool { return g.Hi >= p.ID }) {
		return true
	}
	scan := storage.Scan(node.ScanRequest{Stream: replication.SystemStream, From: p.ID, To: p.ID, NoData: true})
	defer scan.Close()
	return scan.Next() && (scan.Entry().Chain == p.Chain || p.Chain == 0) // older releases saved no chain
}
