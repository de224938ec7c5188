package roundtrip

// A size is the size of a batch.
type size struct {
	rows     int
	rowBytes int // the minimum size of each row
}

// cost returns the size in units of ordinary rows. In these units, a transaction's limits on rows and on bytes are
// both 65,536.
func (s size) cost() int { return s.rows * (1 + s.rowBytes/256) }

// transactionCost is a cost that surely fits into one transaction.
const transactionCost = 20_000

// A boundary is a constant in WALLE's code at which rows are split into batches, or a buffer is reused.
type boundary struct {
	dir, constant string
	value         int
}

var rowBoundaries = []boundary{
	{"query", "singleRows", 16},
	{"engine", "firstPickEntries", 32},
	{"engine", "firstPageEntries", 128},
	{"pgfront/session", "maxQueuedRows", 256},
	{"cmd/walle/outbox", "fetchRows", 1000},
	{"query/relation", "batchValues", 1024},
	{"cmd/walle/load", "fillRows", 2000},
	{"pgfront/statement/insert", "maxRows", 4096}, // the most rows in one draw from a counter
	{"pgfront/statement/copying", "copyChunkRows", 8192},
	{"engine", "maxPageEntries", 8192},
	{"cmd/walle/outbox", "maxBatchRows", 8192},
	{"pgfront/statement/consume", "batchMax", 10_000},
	{"pgfront/session", "MaxGroupRows", 65536},
	{"cmd/walle/load", "batchLines", 65536},
}

var byteBoundaries = []boundary{
	{"query/tempfile", "BlockSize", 8 << 10},
	{"engine", "firstPageBytes", 16 << 10},
	{"engine/store/format", "PackBytes", 32 << 10},
	{"query/rowcodec", "maxBlock", 32 << 10},
	{"pgfront/wire", "bufferSize", 64 << 10},
	{"engine", "maxFollowPageBytes", 128 << 10},
	{"engine", "maxPageBytes", 256 << 10},
	{"pgfront/statement/copying", "copyChunkBytes", 512 << 10},
	{"archive/object", "FrameBytes", 512 << 10},
	{"engine/restore", "importBatch", 1 << 20},
	{"cmd/walle/outbox", "maxBatchBytes", 1 << 20},
	{"cmd/walle/load", "batchBytes", 4 << 20},
	{"pgfront/session", "MaxGroupBytes", 16 << 20},
}

// largeSizes are the sizes that exceed a boundary by one row.
var largeSizes = append(
	mapped(rowBoundaries, func(b boundary) size { return size{rows: b.value + 1} }),
	mapped(byteBoundaries, func(b boundary) size { return size{rows: 9, rowBytes: b.value / 8} })...)

// anySize returns a random size. It picks larger sizes less often, so that each size takes about the same total time.
func anySize(d dice) size {
	if s := pick(d, largeSizes...); d.oneIn(3 + s.cost()/50) {
		return s
	}
	return size{rows: pick(d, 1, 3, 3)}
}
