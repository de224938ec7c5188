package main

import (
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// A node must count as busy if its goroutines need all processors, and as quiet if it has many that wait.
func TestCrowding(t *testing.T) {
	const processors = 50 // more than other tests leave running
	var working sync.WaitGroup
	var done atomic.Bool
	defer working.Wait()
	defer done.Store(true)
	start := make(chan struct{})
	for range 2 * processors {
		working.Go(func() {
			for <-start; !done.Load(); {
				runtime.Gosched()
			}
		})
	}
	if got := crowding(processors, holdProcessor); got >= startBelow {
		t.Errorf("crowding is %v while goroutines wait", got)
	}
	close(start)
	if got := crowding(processors, holdProcessor); got < stopAt {
		t.Errorf("crowding is %v while goroutines work", got)
	}
}

// A node writes often if it writes in bursts, but not if it only renews leases and is claimed now and then.
func TestWritesOften(t *testing.T) {
	for _, test := range []struct {
		name     string
		quarters []uint64 // batches in each; after them the node is busy
		want     bool
	}{
		{"steady", []uint64{25, 25, 25, 25}, true},
		{"a burst", []uint64{0, 0, 0, 300}, true},
		{"a few", []uint64{20, 20, 20, 20, 20, 20}, false},
		{"busy", []uint64{50}, false},
	} {
		var batches uint64
		quarter := func() bool {
			if len(test.quarters) == 0 {
				batches += 1000
				return false
			}
			batches, test.quarters = batches+test.quarters[0], test.quarters[1:]
			return true
		}
		if got := writesOften(func() uint64 { return batches }, quarter); got != test.want {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

// BenchmarkMonitor shows what holdProcessor saves, on the example of a process that sends a byte to another one and waits
// for the answer. A later version of Go may not need it any more.
func BenchmarkMonitor(b *testing.B) {
	echo := exec.Command("cat")
	in, err := echo.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := echo.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := echo.Start(); err != nil {
		b.Fatal(err)
	}
	defer echo.Wait()
	defer in.Close()

	measure := func(b *testing.B) {
		buf, before := []byte{0}, switches(b)
		for b.Loop() {
			if _, err := in.Write(buf); err != nil {
				b.Fatal(err)
			}
			if _, err := out.Read(buf); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(switches(b)-before)/float64(b.N), "switches/op")
	}
	b.Run("uneasy", measure)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1))
	go func() {
		for b.Context().Err() == nil {
			holdProcessor()
		}
	}()
	b.Run("calm", measure)
}

// switches returns how often threads of this process have waited.
func switches(b *testing.B) int64 {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return used.Nvcsw
}
