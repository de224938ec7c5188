package store

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication/node"
)

// separation controls Pebble's value separation. A flush writes the packs to blob files, and only their keys to tables.
// Compactions merge the keys and leave the packs where they are, so apart from the journal a pack is written only once,
// however many streams there are.
//
// Pebble deletes a blob file when no key refers to it. If a file holds both trimmed and live entries, Pebble rewrites
// it without the trimmed ones once there is enough such garbage.
type separation struct {
	inTables atomic.Bool // see Config.valuesInTables
	// lowGarbage holds the bits of a float64 that replaces maxGarbage while the disk is nearly full. At other times it
	// is 0.
	lowGarbage atomic.Uint64
	purging    atomic.Bool // a purge is running, so any amount of garbage causes a rewrite
	unlimited  atomic.Bool // compactions do not rewrite values, however scattered these are
	// No blob file is rewritten before restUntil. The value is a time.Time, so that comparisons use the monotonic
	// clock.
	restUntil atomic.Pointer[time.Time]
	noGains   atomic.Int64                        // rewrites in a row that have freed nothing
	rewriting atomic.Pointer[pebble.BlobFileInfo] // the input of the current rewrite; there is one at a time
}

const (
	blobSuffix = ".blob"

	// maxBlobDepth is the number of flushes over which a table's values may be scattered before a compaction gathers
	// them. Each table lists its blob files in the manifest. Without a limit, the manifest would grow with the square
	// of the data.
	maxBlobDepth = 1024

	// maxGarbage is the share of garbage in all blob files above which Pebble rewrites them, starting with the files
	// that have the most garbage.
	maxGarbage        = 0.10
	maxGarbageDiskLow = 0.01

	restAfterFailure = 5 * time.Second
	// A rewrite frees nothing if the garbage belongs to the excised part of a table. Pebble would repeat such a
	// rewrite for ever, so the store pauses rewrites. The pause doubles for as long as compactParts does not help.
	minRestAfterNoGain = time.Second
	maxRestAfterNoGain = 5 * time.Minute
)

// spaceChecked sets the share of garbage that is tolerated, according to the free space. The share also depends on the
// reserve, because on a large disk even maxGarbageDiskLow could tolerate more garbage than the reserve holds.
func (s *separation) spaceChecked(now node.Space) {
	var share float64
	if now.Room != node.RoomEnough {
		share = min(maxGarbageDiskLow, float64(now.Reserve)/16/float64(now.Total))
	}
	s.lowGarbage.Store(math.Float64bits(share))
}

func (s *separation) diskLow() bool { return s.lowGarbage.Load() != 0 }

func (s *separation) policy() pebble.ValueSeparationPolicy {
	p := pebble.ValueSeparationPolicy{
		Enabled: !s.inTables.Load(), MinimumSize: 1, MaxBlobReferenceDepth: maxBlobDepth, TargetGarbageRatio: maxGarbage,
		RewriteMinimumAge: math.MinInt64, // also files that were written while the clock was ahead
	}
	if s.unlimited.Load() || s.diskLow() {
		p.MaxBlobReferenceDepth = 1 << 30
	}
	switch {
	case s.resting():
		p.TargetGarbageRatio = 1
	case s.purging.Load():
		p.TargetGarbageRatio = 0
	case s.diskLow():
		p.TargetGarbageRatio = math.Float64frombits(s.lowGarbage.Load())
	}
	return p
}

// compactionFailed stops compactions from rewriting values once one of them has met a damaged blob file. Pebble does
// not name that file, so the store cannot replace it yet, and each repetition would fail in the same way.
func (s *separation) compactionFailed(err error) {
	if pebble.IsCorruptionError(revealed(err)) && pebble.ExtractDataCorruptionInfo(err) == nil {
		s.unlimited.Store(true)
	}
}

func (s *separation) rewriteBegins(i pebble.BlobFileRewriteInfo) { s.rewriting.Store(&i.Input) }

func (s *separation) rewriteEnded(i pebble.BlobFileRewriteInfo) {
	switch {
	case errors.Is(i.Err, pebble.ErrCancelledCompaction), isFull(i.Err): // see compactionRoom
	case i.Err != nil:
		s.restUntil.Store(new(time.Now().Add(restAfterFailure)))
	case i.Output.ValueSize >= i.Input.ValueSize:
		rest := min(minRestAfterNoGain<<min(s.noGains.Add(1)-1, 16), maxRestAfterNoGain)
		s.restUntil.Store(new(time.Now().Add(rest)))
	default:
		s.noGains.Store(0)
	}
}

func (s *separation) resting() bool {
	until := s.restUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// endRest reports whether a pause of the rewrites has ended. It returns true only once for each pause.
func (s *separation) endRest() bool {
	until := s.restUntil.Load()
	return until != nil && !time.Now().Before(*until) && s.restUntil.CompareAndSwap(until, nil)
}
