package sector

import (
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
)

// Mismatches are the blocks of tables whose checksums were wrong.
//
// At each read of such a block, Pebble tries out which bit has flipped. That takes a fifth of a second. A block may have
// the ends of hundreds of streams, and the search for each end reads it a dozen times, so a start would take many
// minutes. While all replicas are loaded, these reads therefore fail at once. Other reads go to the disk.
type Mismatches struct {
	loading atomic.Bool
	errors  sync.Map // of a place to Pebble's error
}

// mismatchText matches Pebble's error, which has no fields.
var mismatchText = regexp.MustCompile(`block (\d+)/\d+: \w+ checksum mismatch`)

// Note records the damage that Pebble has found in a file, if that is a wrong checksum.
func (m *Mismatches) Note(path string, damage error) {
	if found := mismatchText.FindStringSubmatch(damage.Error()); found != nil && m.loading.Load() {
		offset, _ := strconv.ParseInt(found[1], 10, 64) // these are digits
		m.errors.LoadOrStore(place{path, offset}, damage)
	}
}

// known returns the error of a read that need not be made, or nil.
func (m *Mismatches) known(at place) error {
	if m.loading.Load() {
		if damage, ok := m.errors.Load(at); ok {
			return damage.(error)
		}
	}
	return nil
}

// Remember has each damaged block read only once, until forget is called.
func (m *Mismatches) Remember() (forget func()) {
	m.loading.Store(true)
	return func() {
		m.loading.Store(false)
		m.errors.Clear()
	}
}
