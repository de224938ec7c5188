package server

import "testing"

// TestShareFiles says that connections never take the files that the store needs, and that
// what cannot be had is refused at the start.
func TestShareFiles(t *testing.T) {
	for _, test := range []struct{ limit, asked, connections, store, perPort int }{
		{limit: 1 << 20, connections: 2000, store: 4096, perPort: 128},
		{limit: 1024, connections: 448, store: 448, perPort: 32},
		{limit: 1024, asked: 700, connections: 700, store: 196, perPort: 32},
		{limit: 1024, asked: 900},
		{limit: 20000, asked: 10000, connections: 10000, store: 4096, perPort: 128},
		{limit: 256, connections: 64, store: 64, perPort: 32},
		{limit: 100},
	} {
		got, err := shareFiles(test.limit, test.asked)
		if got.connections != test.connections || got.store != test.store || got.perPort != test.perPort ||
			(err != nil) != (test.connections == 0) {
			t.Errorf("%d of %d files: %+v, %v", test.asked, test.limit, got, err)
		}
	}
}
