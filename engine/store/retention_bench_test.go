package store_test

import (
	"testing"

	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
)

// BenchmarkRetention trims streams that share their files to a size, as a pass of retention does on each replica. An op
// is one stream, so give their number: -benchtime 3000x.
func BenchmarkRetention(b *testing.B) {
	const entries, size, limit = 110, 4 << 10, 100 << 10
	s := openOnDisk(b, b.TempDir())
	defer s.Close()
	apply := func(w replication.Write) {
		if _, err := s.Apply([]replication.Write{w}, false); err != nil {
			b.Fatal(err)
		}
	}
	logs := make([]storetest.Log, b.N)
	for n := range entries * b.N {
		log := &logs[n%b.N]
		log.Term = 1
		apply(replication.Write{Stream: replication.StreamID(1 + n%b.N), Entries: log.Noise(1, size)})
	}
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		stream := replication.StreamID(1 + i)
		first, err := s.SeekSize(stream, 1, entries, limit)
		if err != nil {
			b.Fatal(err)
		}
		if read := s.Read(replication.Read{Stream: stream, From: first - 1, To: first - 1}); read.Err != nil {
			b.Fatal(read.Err)
		}
		apply(replication.Write{Stream: stream, Below: first, State: &replication.State{First: first}})
		if i%25 == 0 {
			s.CheckSpace()
		}
	}
	b.StopTimer()
}
