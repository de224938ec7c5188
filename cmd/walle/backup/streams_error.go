package backup

import (
	"fmt"
	"strings"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// streamsError means that a command succeeded for some streams and failed for others.
type streamsError struct {
	what   string  // the start of the message, which the number of streams follows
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
