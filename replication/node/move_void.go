package node

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/walle-log/walle/replication"
)

// A node with a void copy may become a member again, and its new replica needs the place of the copy. So the copy
// moves to another key: its stream's id with a number in the highest byte, which no stream has.

const (
	placeShift = 56
	placesMax  = 127
	keptPlace  = 64 // see IsKept
	// moveBatch is how many bytes of a copy are written at a time.
	moveBatch = 1 << 20
)

// StreamOf returns the stream whose replica or copy the storage keeps under a key.
func StreamOf(key replication.StreamID) replication.StreamID { return key & (1<<placeShift - 1) }

// IsKept reports whether Keep has made c. Only an operator may delete such a copy.
func (c Copy) IsKept() bool { return c.Key>>placeShift >= keptPlace }

var errNoRoom = errors.New("the disk is nearly full")

// MoveVoid moves the void copy that is in the place of a stream's replica to another key. It reads and writes
// the whole copy. If it fails, or the node crashes, the copy is still in its place.
func (n *Node) MoveVoid(stream replication.StreamID) error {
	c, ok := n.InPlace(stream)
	if !ok || !c.Void {
		return nil
	}
	if err := n.duplicateFrom(1, c); err != nil {
		return err
	}
	n.removeCopy(stream)
	return n.drop(stream)
}

// Keep writes c, which is in the place of a replica, under another key, where it is a void copy that IsKept.
func (n *Node) Keep(c Copy) error { return n.duplicateFrom(keptPlace, c) }

// duplicateFrom makes a void duplicate of c at the first free place from lowest on.
func (n *Node) duplicateFrom(lowest replication.StreamID, c Copy) error {
	key, err := n.placeFor(lowest, c)
	if err = cmp.Or(c.Damage, err); err == nil {
		err = n.duplicate(c, key)
	}
	if err != nil {
		return fmt.Errorf("move the copy of stream %d: %w", c.Key, err)
	}
	n.addCopy(Copy{Key: key, Log: c.Log, Void: true})
	return nil
}

// placeFor returns a key for c: a free one, or that of an earlier attempt to move c.
func (n *Node) placeFor(lowest replication.StreamID, c Copy) (replication.StreamID, error) {
	taken := make(map[replication.StreamID]bool)
	for _, o := range n.Aside(c.Key) {
		a, b := o.Log.State, c.Log.State
		if o.Key>>placeShift >= lowest && o.Damage == nil && !o.IsTail() && a.Config.Number == b.Config.Number && a.Promised == b.Promised {
			return o.Key, nil
		}
		taken[o.Key] = true
	}
	for place := lowest; place <= placesMax; place++ {
		if key := c.Key | place<<placeShift; !taken[key] {
			return key, nil
		}
	}
	return 0, fmt.Errorf("there are %d others", placesMax)
}

// duplicate writes c under another key, from its first entry up. So what is there at any time is a part of c.
func (n *Node) duplicate(c Copy, key replication.StreamID) error {
	w := replication.Write{Stream: key, State: &c.Log.State, Commit: c.Log.State.Base.ID}
	for from := c.Log.State.First; ; from = w.Entries[len(w.Entries)-1].ID + 1 {
		if n.lowFor(c.Key, n.config.Storage.Space().Room) {
			return errNoRoom
		}
		var err error
		if w.Entries, err = n.readBatch(c.Key, from); err != nil {
			return err
		}
		if len(w.Entries) == 0 {
			w.Commit = c.Log.Commit
			return n.write(w)
		}
		cost, ok := n.disk.budget.take(demand{bytes: sizeOf(w.Entries), vital: n.usesReserve(c.Key)})
		if !ok {
			return errNoRoom
		}
		err = n.write(w)
		n.disk.budget.giveBack(cost)
		if err != nil {
			return err
		}
	}
}

// readBatch returns consecutive entries that are stored under a key: the first ones at or above from.
func (n *Node) readBatch(key replication.StreamID, from replication.EntryID) (entries []replication.Entry, err error) {
	scan := n.config.Storage.Scan(ScanRequest{Stream: key, From: from, To: math.MaxInt64})
	for size := 0; size < moveBatch && scan.Next(); {
		e := *scan.Entry()
		if len(entries) > 0 && e.ID != entries[len(entries)-1].ID+1 {
			break
		}
		e.Data = bytes.Clone(e.Data)
		entries, size = append(entries, e), size+e.Size()
	}
	return entries, errors.Join(scan.Err(), scan.Close())
}
