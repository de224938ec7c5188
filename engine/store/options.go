package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/engine/store/sector"
)

// Config configures a store.
type Config struct {
	Dir      string
	FS       vfs.FS // nil is the disk
	ReadOnly bool   // for tools: the store creates, writes and repairs nothing

	CacheBytes    int64  // size of the cache for blocks, which also uses what the memtables leave free; 0 is 64 MiB
	MemTableBytes uint64 // size of a memtable, which collects writes before they go into a table; 0 is 64 MiB, or less on a small disk
	// MaxMemTableBytes, if not 0, lowers MemTableBytes to save memory. The ballast, the file that reserves disk space
	// for a replay, keeps its size, since a start may have to replay the journal of a process that had more memory.
	MaxMemTableBytes uint64

	FileBytes uint64 // usual size of a new table or blob file; 0 is 8 MiB
	OpenFiles int    // maximum number of open tables and blob files; 0 is 4096

	// MinFree is how many bytes of the disk are kept free. With less, Space reports that there is no room for new
	// entries. The default, 0, is 1 GiB, or less on a small disk. A negative value turns the check off. So does the
	// default if the file system cannot report its size.
	MinFree int64

	Logger *slog.Logger // nil is silent

	// OnFatal is called once, from any goroutine, when a change of the disk has failed.
	// From then on nothing is written, and every call returns this error. OnFatal must
	// return at once and must not call the store.
	OnFatal func(error)
	// SealAfter is how soon after a write the journal is sealed (seal.go); 0 is never.
	SealAfter time.Duration

	valuesInTables bool // for the tests that need tables as release 0.2 has left them
}

const (
	defaultCacheBytes    = 64 << 20
	defaultMemTableBytes = 64 << 20
	defaultFileBytes     = 8 << 20
	minMemTableBytes     = 256 << 10
	blockBytes           = 32 << 10    // of a block of a table or blob file, before compression
	maxMemTables         = 4           // with this many, writes wait for a flush
	slowDisk             = time.Second // a change that takes longer is logged
)

func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, errors.New("no data directory given")
	}
	if c.CacheBytes < 0 || c.MemTableBytes > math.MaxUint32/2 {
		return c, fmt.Errorf("cache of %d bytes, memtable of %d bytes", c.CacheBytes, c.MemTableBytes)
	}
	c.FS = cmp.Or(c.FS, vfs.Default)
	c.FileBytes = cmp.Or(c.FileBytes, defaultFileBytes)
	if c.CacheBytes == 0 {
		c.CacheBytes = defaultCacheBytes
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c, nil
}

// maxBacklog limits Store.backlog. It is enough for the segment that a running checkpoint flushes, and leaves more
// than a segment for the changes that arrive meanwhile.
func (c Config) maxBacklog() int64 { return 2 * int64(c.MemTableBytes) }

// pebbleOptions returns options for a log: entries are written once, in order within a
// stream, read in order, and deleted from the low end.
func pebbleOptions(c Config, fs vfs.FS, created bool, hot *hotStreams, log logger) *pebble.Options {
	o := &pebble.Options{
		FS:       fs,
		Comparer: comparer(),
		ReadOnly: c.ReadOnly,
		Logger:   log,
		// The journal replaces Pebble's log. Pebble still replays the log of an old directory: see convert.go.
		DisableWAL: true,
		// The newest stable format of this release of Pebble. FormatNewest would change by
		// itself with an update of Pebble. This format's log chunks tell a torn end from
		// damage in the middle.
		FormatMajorVersion: pebble.FormatValueSeparation,
		// A database that existed and is missing now has been lost.
		ErrorIfNotExists: created,

		// Pebble subtracts the memtables from the cache, so CacheSize is the memory for
		// both.
		CacheSize:    c.CacheBytes + maxMemTables*int64(c.MemTableBytes),
		MemTableSize: c.MemTableBytes,
		// During a burst, three memtables may fill while one is flushed, before writes
		// wait. A flush of 64 MiB takes about a tenth of a second.
		MemTableStopWritesThreshold: maxMemTables,
		// With many streams, a compaction rewrites nearly all keys of the next level, however few keys it adds. So L0
		// should collect many flushes before it is compacted. It collects 24, which is half of this threshold. The
		// level below L0 is about as large, counting the values. A larger level would be rewritten more often, and a
		// smaller one would need more levels.
		L0CompactionThreshold:     48,
		L0CompactionFileThreshold: 2000,
		L0StopWritesThreshold:     math.MaxInt32, // see level0
		LBaseMaxBytes:             16 * int64(c.MemTableBytes),
		// Use fewer and larger files: a log is read in long runs.
		FlushSplitBytes: int64(c.FileBytes),
		// Run one compaction at a time, so that a core is left for appends. Run a second one only if the first falls
		// behind, and never while they would compete for the last free space.
		CompactionConcurrencyRange: func() (int, int) {
			switch {
			case log.scheduler.waived.Load(): // Pebble may use the first slot for a large one, which has no room
				return 2, 2
			case log.separation.diskLow():
				return 1, 1
			}
			return 1, 2
		},
		MaxOpenFiles: cmp.Or(c.OpenFiles, 4096),
		// A start reads the whole manifest, and each checkpoint adds to it. Pebble's own limit is 128 MiB. The manifest
		// of a large database may still exceed the limit set here, because Pebble replaces a manifest only once the
		// number of changed files reaches the number of files in the database.
		MaxManifestFileSize: min(1<<20, int64(c.MemTableBytes)/8),

		BytesPerSync: 1 << 20,
	}
	// These two thresholds say when the first compaction has fallen behind: in sublevels of L0, and in bytes
	// including the values.
	o.Experimental.L0CompactionConcurrency = 40
	o.Experimental.CompactionDebtConcurrency = 64 << 30
	o.Experimental.LevelMultiplier = 6
	// A range deletion (a trim) frees its space once its memtable has been flushed and
	// compacted. Do not wait until the memtable is full.
	o.FlushDelayDeleteRange = 10 * time.Second
	o.TargetFileSizes[0] = int64(c.FileBytes)
	for i := range o.Levels {
		// Blocks are large, since scans read whole blocks and point reads are rare.
		o.Levels[i].BlockSize = blockBytes
		// Keep a large entry out of a block of small ones, or each read of a small entry would decompress the large
		// one too.
		o.Levels[i].BlockSizeThreshold = 1
		o.Levels[i].IndexBlockSize = 128 << 10
		// No bloom filters: the store never looks up keys that do not exist.
		o.Levels[i].FilterPolicy = pebble.NoFilterPolicy
	}
	o.BlockPropertyCollectors = []func() pebble.BlockPropertyCollector{newBlockStreams, newEndsCollector, newDeletionsCollector}
	// Use fast compression: entries are often compressed or encrypted already, and fsync
	// limits the speed more often than the disk's throughput does.
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	o.Experimental.SpanPolicyFunc = spanPolicy(hot)
	o.Experimental.ValueSeparationPolicy = log.separation.policy
	// Pebble must carry out an excise at once. If it put that off until a flush or the next start, the keys that
	// files.excise has checked might no longer be readable.
	o.Experimental.DisableIngestAsFlushable = func() bool { return true }
	o.Experimental.CompactionScheduler = log.scheduler
	o.EventListener = log.events()
	return o
}

// spanPolicy says where tables end, and which values stay in them.
//
// The few small keys that change with every batch are kept in tables apart from the entries. Otherwise they would
// make a table span the whole log, and each compaction would rewrite everything in between.
//
// The node's records have their own table as well, so that damage to the states of some streams does not keep the
// node from opening. States and commits are kept apart, so that the last key of a table of states shows which streams
// it can have held: see valueCopier.
//
// Only the values of entries go into blob files. Streams that receive many bytes have files of their own: see
// hotStreams.
func spanPolicy(hot *hotStreams) pebble.SpanPolicyFunc {
	return func(start []byte) (pebble.SpanPolicy, []byte, error) {
		for _, space := range []byte{format.StateSpace, format.CommitSpace, format.EntrySpace} {
			if start[0] < space {
				return pebble.SpanPolicy{ValueStoragePolicy: pebble.ValueStorageLowReadLatency}, []byte{space}, nil
			}
		}
		if stream, ok := format.StreamOfPrefix(start); ok {
			if end := hot.tableEnd(stream); end > 0 {
				return pebble.SpanPolicy{}, format.AppendStreamKey(nil, format.EntrySpace, end), nil
			}
		}
		return pebble.SpanPolicy{}, nil, nil
	}
}

// comparer returns Pebble's default comparer with one change: the index holds the last key of each block, and not a
// shortened separator. A pack is stored under the key of its last entry. With shortened separators, half of the seeks
// for the other entries of a pack would first read the previous block in vain.
func comparer() *pebble.Comparer {
	c := *pebble.DefaultComparer
	c.Separator = func(dst, last, next []byte) []byte { return append(dst, last...) }
	return &c
}

// logger passes Pebble's log messages and events on.
type logger struct {
	log       *slog.Logger
	failure   *failure
	damaged   *damagedFiles
	scheduler *scheduler
	stalls    *stalls
	pace      *pace
	pageCache *cachePolicy
	room      *compactionRoom

	separation *separation
	mismatches *sector.Mismatches
}

func (l logger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug(fmt.Sprintf(format, args...))
	}
}

func (l logger) Errorf(format string, args ...any) { l.log.Error(fmt.Sprintf(format, args...)) }

// Fatalf is called where Pebble expects the process to end. Here it returns, after it has
// stopped all further changes of the disk: see failstopFS.
func (l logger) Fatalf(format string, args ...any) {
	err := l.failure.fail(fmt.Errorf(format, args...))
	l.log.Error("storage failed", "error", err)
}

// slow logs an operation of the disk that takes long.
func (l logger) slow(i vfs.DiskSlowInfo) {
	l.log.Warn("disk is slow", "file", i.Path, "operation", i.OpType.String(), "for", i.Duration)
}

// statisticsPause is the pause after Pebble has failed to load the statistics of a table. Close waits for it.
const statisticsPause = 100 * time.Millisecond

// backgroundError logs an error of Pebble's own goroutines.
//
// After it opens, Pebble (v2.1.7) loads the statistics of all tables, and retries without a pause until it succeeds.
// So a table that can be neither opened nor replaced would occupy a processor and flood the log. backgroundError
// therefore pauses that goroutine. It must not pause other callers, because they hold Pebble's mutex. Only the stack
// trace tells the callers apart.
func (l logger) backgroundError(err error) {
	switch {
	case bytes.Contains(debug.Stack(), []byte("scanReadStateTableStats")): // the reads of that table report its error
		time.Sleep(statisticsPause)
	case errors.Is(err, pebble.ErrCancelledCompaction): // an excise has overtaken the compaction, and Pebble plans another one
	case l.failure.first() == nil && !isFull(err): // otherwise the cause is logged already
		l.log.Error("background work on storage failed", "error", err.Error()) // Error() leaves out the stack trace
	}
}

// events logs what an operator should know.
func (l logger) events() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: l.backgroundError,
		CompactionBegin: func(pebble.CompactionInfo) { l.room.began() },
		CompactionEnd: func(i pebble.CompactionInfo) {
			l.room.ended(i.Err)
			if i.Err != nil && !isFull(i.Err) && !errors.Is(i.Err, pebble.ErrCancelledCompaction) {
				l.scheduler.failed()
				l.separation.compactionFailed(i.Err)
			}
		},
		FlushBegin: func(pebble.FlushInfo) {
			l.pageCache.flushBegins(l.pace.filled.Load())
			l.pace.flushBegins()
		},
		FlushEnd: func(pebble.FlushInfo) { l.stalls.flushed.Store(true) },
		BlobFileRewriteBegin: func(i pebble.BlobFileRewriteInfo) {
			l.room.began()
			l.separation.rewriteBegins(i)
		},
		BlobFileRewriteEnd: func(i pebble.BlobFileRewriteInfo) {
			l.room.ended(i.Err)
			l.separation.rewriteEnded(i)
		},
		// A read of the damaged range returns a CorruptError, which its caller handles.
		DataCorruption: func(i pebble.DataCorruptionInfo) {
			if l.failure.first() == nil { // after a failure the file may never have been written
				l.mismatches.Note(i.Path, i.Details)
				if l.damaged.report(damagedFile{path: i.Path, low: i.Bounds.Start, high: keyAfter(i.Bounds.End.Key)}) {
					l.log.Error("stored data is damaged", "file", i.Path, "error", i.Details.Error())
				}
			}
		},
		LowDiskSpace: func(i pebble.LowDiskSpaceInfo) {
			if i.AvailBytes >= l.room.reserve { // otherwise CheckSpace reports it
				l.log.Warn("the disk has little free space", "free_bytes", i.AvailBytes, "total_bytes", i.TotalBytes)
			}
		},
		WriteStallBegin: func(i pebble.WriteStallBeginInfo) { l.stalls.begin(i.Reason) },
		WriteStallEnd:   l.stalls.end,
	}
}
