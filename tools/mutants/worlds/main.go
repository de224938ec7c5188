// Command worlds exhausts the small scopes of package replication/explore, one after the other.
// It stops when the protocol breaks a guarantee, and prints the number of the scope and the
// guarantee. Command mutants builds it from broken code.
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
