package cut

import (
	"errors"
	"fmt"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Doubt is a reason why pins may show different times. The pins are then as close to the cut as possible, without
// lacking an entry that a reader may need.
type Doubt string

// These are all doubts (C4).
const (
	NoMajority Doubt = "no majority has confirmed the end of a stream"
	Clocks     Doubt = "the clocks of the nodes are not corrected yet"
	Ahead      Doubt = "a stream is dated ahead"
	Claimed    Doubt = "the transaction needs all entries of a stream that it has claimed"
)

func (d Doubt) Error() string { return string(d) }

// DoubtOf returns the doubt in a result of Cut.Fit. It returns "" for success, and for a definite failure.
func DoubtOf(err error) Doubt {
	if engine.KindOf(err) == engine.KindNoQuorum {
		return NoMajority
	}
	doubt, _ := errors.AsType[Doubt](err)
	return doubt
}

// worse returns the first definite failure, or else the first doubt. So a doubt about one stream does not hide a
// failure on another stream.
func worse(a, b error) error {
	if a == nil || (b != nil && DoubtOf(a) != "" && DoubtOf(b) == "") {
		return b
	}
	return a
}

// TrimError says that a stream cannot be shown with the first entry that it had at the time of the cut.
type TrimError struct{ Stream replication.StreamID }

func (e TrimError) Error() string {
	return fmt.Sprintf("stream %d cannot be read as it was before a trim", e.Stream)
}
