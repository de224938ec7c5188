package store_test

import "testing"

// BenchmarkSeekSize finds the newest entries that take a given space.
func BenchmarkSeekSize(b *testing.B) {
	const entries = 1 << 20
	s := openOnDisk(b, b.TempDir())
	appendEntries(b, s, entries, 4096, 100)
	b.ResetTimer()
	for i := 0; b.Loop(); i++ {
		if _, err := s.SeekSize(1, 1, entries, uint64(i)*7919%(entries*100)); err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
}
