// Command worlds model-checks the protocol with package replication/explore. It visits every reachable state of each
// scope in explore.Small. A scope describes a tiny cluster, and limits what may happen in it. At the first state that
// violates a guarantee, the command prints the scope's number, the guarantee and the steps to that state, and exits.
// Command mutants builds this program with deliberate bugs in the protocol, to check that the search finds them.
//
// To test the search itself: go test ./replication/explore
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/walle-log/walle/replication/explore"
)

func main() {
	first := flag.Int("first", 1, "the `number` of the first scope")
	last := flag.Int("last", 1, "of the last")
	flag.Parse()
	scopes := explore.Small()
	for n := *first; n <= min(*last, len(scopes)); n++ {
		r, err := explore.Search(scopes[n-1], explore.Options{Cores: 1})
		if err != nil {
			fmt.Println(err)
			os.Exit(2)
		}
		if r.Failure != nil {
			fmt.Printf("seed %d: %s: %s\n%s\n", n, scopes[n-1].Name, r.Failure.Check, strings.Join(r.Path, "\n"))
			os.Exit(1)
		}
	}
}
