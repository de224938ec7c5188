package budget

import "testing"

const mib = 1 << 20

// With ample memory, a node must have the limits of release 0.4, and a block cache that grows with the machine.
func TestAmpleMemory(t *testing.T) {
	for _, test := range []struct {
		Config
		queries, heap int64
		blocks        int
	}{
		{Config{Limit: 2048 * mib}, 1024, 1536, 64},
		{Config{Limit: 8192 * mib}, 4096, 6144, 256},
		{Config{Limit: 1 << 40}, 512 << 10, 768 << 10, 2112},
		{Config{Limit: 8192 * mib, Queries: 64 * mib}, 64, 352, 64},
		{Config{Limit: 8192 * mib, Queries: 600 * mib}, 600, 1024, 64},
		{Config{Limit: 8192 * mib, GoLimit: 400 * mib}, 200, 400, 64},
	} {
		want := Shares{
			Limit: test.Limit, Heap: test.heap * mib, Queries: test.queries * mib, Messages: test.queries * mib / 2,
			MemTable: 64 * mib, BlockCache: test.blocks * mib, InFlight: 16 * mib, Kept: 32 * mib, Inbox: 64 * mib,
			DiskQueue: 128 * mib, PeerLog: 48 * mib, PeerBulk: 32 * mib, Statements: 64 * mib, Versions: 32 * mib, KeyBlocks: 16 * mib,
			Archiving: 64 * mib, Packs: (16 + (test.blocks-64)/2) * mib, Deciding: int(test.queries) * mib / 8,
		}
		if got := Divide(test.Config); got != want || got.Overdrawn() {
			t.Errorf("%+v:\ngot  %+v\nwant %+v", test.Config, got, want)
		}
	}
}

// The default shares must leave room for the program itself, and must let the largest group through.
func TestSharesFit(t *testing.T) {
	for limit := int64(Least); limit < 2*ample; limit += 37 * mib {
		s := Divide(Config{Limit: limit})
		rest := limit - s.Heap - int64(4*s.MemTable+s.BlockCache)
		if rest < 48*mib || s.Queries != limit/2 || min(s.Inbox, s.PeerLog) < 20*mib {
			t.Errorf("%d bytes are left of %+v", rest, s)
		}
	}
}

// Settings that do not fit must apply all the same, and be noticed.
func TestOverdrawn(t *testing.T) {
	if s := Divide(Config{Limit: Least, Queries: 400 * mib}); s.Queries != 400*mib || !s.Overdrawn() {
		t.Errorf("--query-memory: %+v", s)
	}
	if s := Divide(Config{Limit: Least, GoLimit: Least}); s.Heap != Least || !s.Overdrawn() {
		t.Errorf("GOMEMLIMIT: %+v", s)
	}
}
