package node

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/walle-log/walle/replication"
)

// A void copy is a former replica that its stream has left behind in a recovery. Its node may become a member again,
// and the new replica then needs the key under which the copy is stored. So the copy moves to another key: its stream's
// id with a number in the highest byte, which is 0 in every real stream id. That number is called the copy's place.

const (
	placeShift = 56
	placesMax  = 127
	keptPlace  = 64 // see IsKept
	// moveBatch is how many bytes of a copy are written at a time.
	moveBatch = 1 << 20
)

// StreamOf returns the stream whose replica or copy the storage keeps under a key.
func StreamOf(key replication.StreamID) replication.StreamID { return key & (1<<placeShift - 1) }

// IsKept reports whether c was made by Node.Keep. Only an operator may delete such a copy.
func (c Copy) IsKept() bool { return c.Key>>placeShift >= keptPlace }

var errNoRoom = errors.New("the disk is nearly full")

// MoveVoid moves the void copy that is in the place of a stream's replica to another key. It reads and writes the
// whole copy, which takes about as many bytes of the disk as the parameter size says. If it fails, or the node
// crashes, the copy is still in its place.
func (n *Node) MoveVoid(stream replication.StreamID, size uint64) error {
	c, ok := n.InPlace(stream)
	if !ok || !c.Void {
		return nil
	}
	if err := n.duplicateFrom(1, c, size); err != nil {
		return err
	}
	n.removeCopy(stream)
	return n.drop(stream)
}

// Keep duplicates c, which is stored under a replica's key, to another key. The duplicate is a void copy for which
// IsKept is true. size is as in MoveVoid.
func (n *Node) Keep(c Copy, size uint64) error { return n.duplicateFrom(keptPlace, c, size) }

// duplicateFrom makes a void duplicate of c at the first free place that is not below the parameter lowest.
func (n *Node) duplicateFrom(lowest replication.StreamID, c Copy, size uint64) error {
	key, listed, err := n.placeFor(lowest, c)
	if err = cmp.Or(err, n.obstacle(c, size)); err != nil {
		return err
	}
	if err = n.duplicate(c, key); err == nil {
		n.addCopy(Copy{Key: key, Log: c.Log, Void: true})
	} else if !listed { // drop the partial copy, since no operator could see or discard it
		err = errors.Join(err, n.drop(key))
	}
	return err
}

// obstacle returns why a duplicate of c could not be completed now, or nil. Without this check, each further attempt
// would write a part of the duplicate again, and that part could fill the disk for all streams.
func (n *Node) obstacle(c Copy, size uint64) error {
	space := n.config.Storage.Space()
	if space.Reserve > 0 && space.Free < space.Reserve+size && !n.usesReserve(c.Key) {
		return fmt.Errorf("keeping its %d bytes needs more disk space", size)
	}
	if c.IsUnreadable() {
		_, err := n.readBatch(c.Key, c.unreadable)
		return err
	}
	return c.Damage
}

// placeFor returns a key for a duplicate of c. If an earlier attempt to move c has left a listed copy, placeFor
// returns that copy's key, and otherwise a free key. A copy that begins at another entry than c is not such a leftover:
// Keep has saved it, and it has entries that c has dropped since.
func (n *Node) placeFor(lowest replication.StreamID, c Copy) (key replication.StreamID, listed bool, err error) {
	taken := make(map[replication.StreamID]bool)
	for _, o := range n.Aside(c.Key) {
		a, b := o.Log.State, c.Log.State
		same := a.Config.Number == b.Config.Number && a.Promised == b.Promised && a.Base == b.Base
		if same && o.Key>>placeShift >= lowest && o.Damage == nil && !o.IsTail() {
			return o.Key, true, nil
		}
		taken[o.Key] = true
	}
	for place := lowest; place <= placesMax; place++ {
		if key := c.Key | place<<placeShift; !taken[key] {
			return key, false, nil
		}
	}
	return 0, false, fmt.Errorf("there are %d other copies", placesMax)
}

// duplicate writes c under another key, from its first entry upwards. So at any time the duplicate is a prefix of c.
func (n *Node) duplicate(c Copy, key replication.StreamID) error {
	w := replication.Write{Stream: key, State: &c.Log.State, Commit: c.Log.State.Base.ID}
	for from := c.Log.State.First; ; from = w.Entries[len(w.Entries)-1].ID + 1 {
		if n.lowFor(c.Key, n.config.Storage.Space().Room) {
			return errNoRoom
		}
		var err error
		if w.Entries, err = n.readBatch(c.Key, from); err != nil {
			c.unreadable = from
			n.addCopy(c)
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

// readBatch returns consecutive entries that are stored under a key. They are the first stored entries at or above the
// parameter from.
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
