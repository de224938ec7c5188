// Command stores runs seeds of package replication/sim on real stores, one after the other. It stops at the first
// failing seed, and prints the seed and the checker that failed. Command mutants builds this program with deliberate
// bugs in the store, to check that the simulator finds them.
//
// To test the simulated stores: go test ./engine/store/storesim
package main

import (
	"flag"
	"fmt"
	"os"

	"github.com/walle-log/walle/engine/store/storesim"
	"github.com/walle-log/walle/replication/sim"
)

func main() {
	first := flag.Uint64("first", 1, "the first `seed`")
	last := flag.Uint64("last", 1, "the last `seed`")
	flag.Parse()
	var stats storesim.Stats
	for seed := *first; seed <= *last; seed++ {
		if r := sim.Run(sim.Options{Seed: seed, Storage: stats.Open}); r.Failure != nil {
			fmt.Printf("seed %d: %s\n%v\n", seed, r.Failure.Checker, r)
			os.Exit(1)
		}
	}
}
