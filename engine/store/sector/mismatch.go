package sector

import (
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
)

// Mismatches remembers the blocks of tables whose checksums were wrong.
//
// At each read of such a block, Pebble tries to find the bit that has flipped, which takes a fifth of a second. A
// block may hold the ends of hundreds of streams, and the search for each end reads it a dozen times, so a start
// would take many minutes. While all replicas are being loaded, reads of a known bad block therefore fail at once. At
// other times they go to the disk.
type Mismatches struct {
	loading atomic.Bool
	errors  sync.Map // maps a place to Pebble's error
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

// known returns the remembered error for a place, so that the read can be skipped. It returns nil if there is none.
func (m *Mismatches) known(at place) error {
	if m.loading.Load() {
		if damage, ok := m.errors.Load(at); ok {
			return damage.(error)
		}
	}
	return nil
}

// Remember starts to remember damaged blocks, so that each is read only once. That ends when the returned function is
// called.
func (m *Mismatches) Remember() (forget func()) {
	m.loading.Store(true)
	return func() {
		m.loading.Store(false)
		m.errors.Clear()
	}
}
