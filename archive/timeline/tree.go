package timeline

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/walle-log/walle/catalog/state"
)

// ID identifies a timeline.
type ID = state.TimelineID

// ParseID is the inverse of ID.String. Leading zeros may be left out.
func ParseID(text string) (id ID, ok bool) {
	number, err := strconv.ParseUint(text, 16, 64)
	return ID(number), err == nil
}

// Event is something that has happened to a timeline.
type Event string

const (
	Adopted   Event = "adopted"   // it has taken the archive over from its ancestors
	Abandoned Event = "abandoned" // an operator has chosen a rival of it
	Moved     Event = "moved"     // it has gone on at another location
)

// FileOf returns the name of the file that announces a timeline. The names carry all the information, so one
// listing gives the Tree.
func FileOf(t state.Timeline) string {
	return fmt.Sprintf("%v.%v.%d.%d", t.ID, t.Parent, t.Fork, t.Began)
}

// File returns the name of the file that says that e has happened to a timeline.
func (e Event) File(id ID) string { return fmt.Sprintf("%v.%s", id, e) }

// Tree is what listings show of an archive's timelines. A file can only add to a Tree, so putting old files back
// changes nothing.
type Tree struct {
	timelines map[ID]state.Timeline
	files     map[string]bool
	reach     map[ID]uint64 // the last revision that each timeline has written
}

// NewTree returns a Tree that has only timeline 0.
func NewTree() Tree {
	return Tree{make(map[ID]state.Timeline), make(map[string]bool), make(map[ID]uint64)}
}

// AddFile adds a file from the listing of the archive's timelines folder.
func (t Tree) AddFile(name string) {
	t.files[name] = true
	if fields := strings.Split(name, "."); len(fields) == 4 {
		var found state.Timeline
		found.ID, _ = ParseID(fields[0]) // the comparison below finds errors
		found.Parent, _ = ParseID(fields[1])
		found.Fork, _ = strconv.ParseUint(fields[2], 10, 64)
		found.Began, _ = strconv.ParseInt(fields[3], 10, 64)
		if found.ID != 0 && FileOf(found) == name {
			t.timelines[found.ID] = found
		}
	}
}

// AddOwn adds the timelines of the cluster's catalog, and returns the files that the archive lacks for them.
func (t Tree) AddOwn(line []state.Timeline) (missing []string) {
	for _, own := range line {
		t.timelines[own.ID] = own
		if !t.files[FileOf(own)] {
			missing = append(missing, FileOf(own))
		}
	}
	return missing
}

// unknownParent is the parent of a timeline whose file is lost.
const unknownParent = ^ID(0)

// AddRecord notes that a timeline has written a record.
func (t Tree) AddRecord(id ID, revision uint64) {
	t.reach[id] = max(t.reach[id], revision)
	if !t.Has(id) {
		t.timelines[id] = state.Timeline{ID: id, Parent: unknownParent}
	}
}

// Has reports whether the archive has a timeline.
func (t Tree) Has(id ID) bool {
	_, ok := t.timelines[id]
	return ok || id == 0
}

// Was reports whether something has happened to a timeline.
func (t Tree) Was(e Event, id ID) bool { return t.files[e.File(id)] }

// IsMute reports whether a timeline has never written to the archive, or is no longer allowed to.
func (t Tree) IsMute(id ID) bool {
	unannounced := id != 0 && !t.files[FileOf(t.timelines[id])] && t.reach[id] == 0
	return unannounced || t.Was(Abandoned, id)
}

// hasGoneOn reports whether the parent of a timeline has written a record after the fork.
func (t Tree) hasGoneOn(child state.Timeline) bool { return t.reach[child.Parent] > child.Fork }
