// Command seeds runs seeds of package replication/sim, one after the other. It stops at the first failing seed, and
// prints the seed and the checker that failed. Command mutants builds this program with deliberate bugs in the
// protocol, to check that the simulator finds them.
//
// To test the simulator itself: go test ./replication/sim
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/walle-log/walle/replication/sim"
)

func main() {
	debug.SetGCPercent(400) // runs are small and make much garbage
	first := flag.Uint64("first", 1, "the first `seed`")
	last := flag.Uint64("last", 1, "the last `seed`")
	flag.Parse()
	for seed := *first; seed <= *last; seed++ {
		if r := sim.Run(sim.Options{Seed: seed}); r.Failure != nil {
			fmt.Printf("seed %d: %s\n%v\n", seed, r.Failure.Checker, r)
			os.Exit(1)
		}
	}
}
