package verify

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/atomicfile"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/incarnation"
)

// progress is the progress of a run over a data directory, as it is saved in a file.
type progress struct {
	Node    replication.NodeID   `json:"node"`
	Mark    incarnation.Mark     `json:"mark"`    // a counter that rises as the node syncs; it shows whether the node has run since
	Asked   []string             `json:"only"`    // --stream
	Began   time.Time            `json:"began"`   // start of the first run
	Through replication.StreamID `json:"through"` // this stream and all lower ones are done
	// In is the stream that is being checked, At the position in it.
	In    replication.StreamID `json:"in"`
	At    store.Bookmark       `json:"at"`
	Tally tally                `json:"tally"`

	path  string
	saved time.Time
}

// saveEvery is the interval between two saves. A kill loses the work of at most that
// time.
const saveEvery = 2 * time.Second

// loadProgress returns the progress of an earlier run with the same arguments, and sets the result resumed to true. If
// there is none, it returns the progress of a new run.
func loadProgress(o options, s *store.Store) (st *progress, resumed bool, err error) {
	fresh := &progress{Node: s.Identity().NodeID, Mark: s.FoundMark(), Asked: o.streams, Began: time.Now(), path: o.resume}
	if o.restart {
		return fresh, false, nil
	}
	text, err := os.ReadFile(o.resume)
	if errors.Is(err, fs.ErrNotExist) {
		return fresh, false, nil
	}
	old := &progress{path: o.resume}
	if err == nil {
		err = json.Unmarshal(text, old)
	}
	if err != nil {
		return nil, false, fmt.Errorf("read the progress of an earlier run in %s: %w. --restart starts from the beginning", o.resume, err)
	}
	if old.Node != fresh.Node || old.Mark != fresh.Mark || !slices.Equal(old.Asked, o.streams) {
		return fresh, false, nil // the file is from a run with other arguments, or the node has written since
	}
	return old, true, nil
}

// save writes the progress to its file. Unless now is set, it does nothing within saveEvery of the last write.
func (s *progress) save(now bool) error {
	if !now && time.Since(s.saved) < saveEvery {
		return nil
	}
	s.saved = time.Now()
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Write(s.path, text, 0o600)
}

// remove deletes the saved progress.
func (s *progress) remove() error {
	if _, err := os.Lstat(s.path); err != nil { // on a read-only file system, Remove fails even if there is no file
		return nil
	}
	return os.Remove(s.path)
}
