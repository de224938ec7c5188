package backup

import (
	"fmt"
	"strings"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// streamsError means that a command has done its work for all streams but some.
type streamsError struct {
	what   string  // is followed by the number of streams
	failed []error // one for each stream, with its name
	advice string
}

func (e *streamsError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s:\n", e.what, count(len(e.failed), "stream"))
	for _, err := range e.failed {
		fmt.Fprintln(&b, client.Explain(err))
	}
	return b.String() + e.advice
}

// count writes a number with a noun that has a regular plural.
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
