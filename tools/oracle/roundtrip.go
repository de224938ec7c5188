package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/walle-log/walle/tools/oracle/roundtrip"
)

// roundTrips runs a campaign of package roundtrip on some nodes of the program.
func (c *campaign) roundTrips(ctx context.Context, program string, nodes int, out io.Writer) error {
	site, err := roundtrip.Open(ctx, roundtrip.Config{Program: program, Nodes: nodes, Postgres: true, Packages: os.Getenv("WALLE_PACKAGES")})
	if err != nil {
		return err
	}
	if site.Packages == "" {
		fmt.Fprintln(out, "Python and TypeScript are left out. To include them, set WALLE_PACKAGES and run .ci/run packages.")
	}
	first, end := 0, c.count
	if c.only >= 0 {
		first, end = c.only, c.only+1
	}
	var cases []roundtrip.Case
	for n := first; n < end; n++ {
		cases = append(cases, site.Random(c.seed, n))
	}
	passed := site.RunAll(ctx, cases, func(f *roundtrip.Failure) {
		if c.only >= 0 {
			fmt.Fprintln(out, strings.Join(f.Log, "\n"))
		}
		fmt.Fprintln(out, f)
	})
	fmt.Fprintf(out, "%d of %d cases passed\n", passed, len(cases))
	if passed < len(cases) {
		err = errors.New("not all values came out as they went in")
	}
	return errors.Join(err, site.Close())
}
