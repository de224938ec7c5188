package history

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// Names is the record of a few names, and of the operations on the streams that had them. Many
// goroutines may use it.
type Names struct {
	Names []string

	mu         sync.Mutex // guards what follows
	calls      []Call
	unanswered int
	claims     int // number of claims so far
	violations complaints
}

// A Call is one statement about the stream with a certain name.
type Call struct {
	Span
	Who   string
	Act   Act
	Name  string
	To    string // for a Rename
	Claim int    // for a Claim, and for each Append under it; see NewClaim
	// For a Claim, the last recovered entry; for a Trim, the first kept entry; for an Append or a Read, its first
	// entry.
	ID     int64
	Data   []string
	Answer Answer
}

// An Act is the kind of a statement.
type Act string

const (
	Create Act = "create"
	Drop   Act = "drop"
	Rename Act = "rename"
	Claim  Act = "claim"
	Append Act = "append to"
	Trim   Act = "trim"
	Read   Act = "read" // the whole stream, linearizable
)

// An Answer is the answer that a client got. A statement that was definitely not executed is recorded only if the
// reason was a missing or existing name.
type Answer string

const (
	Done     Answer = "done"
	NoStream Answer = "no stream has the name"
	Exists   Answer = "a stream has the name"
	NoAnswer Answer = "no answer" // the statement may take effect at any later time, or never
)

// NewClaim returns a new claim number.
func (n *Names) NewClaim() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.claims++
	return n.claims
}

// Full reports whether the record has reached the given number of calls, or the given number of calls without an
// answer.
func (n *Names) Full(calls, unanswered int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.calls) >= calls || n.unanswered >= unanswered
}

// Called records a statement that has ended. A claim or read without an answer says nothing,
// and is left out.
func (n *Names) Called(c Call) {
	if c.Answer == NoAnswer && (c.Act == Claim || c.Act == Read) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.Answer == NoAnswer {
		c.Return = Forever
		n.unanswered++
	}
	n.calls = append(n.calls, c)
}

// Complain records a violation that the caller has found.
func (n *Names) Complain(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.violations.add(strings.Join(n.Names, ", ") + ": " + fmt.Sprintf(format, args...))
}

// Violations returns the violations found so far.
func (n *Names) Violations() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.violations[:len(n.violations):len(n.violations)]
}

// String describes a call in one line.
func (c Call) String() string {
	span := fmt.Sprint(c.Call.Round(time.Microsecond))
	if c.Return != Forever {
		span += " to " + c.Return.Round(time.Microsecond).String()
	}
	s := fmt.Sprintf("%s %s: %s %s", span, c.Who, c.Act, c.Name)
	switch c.Act {
	case Rename:
		s += " to " + c.To
	case Claim:
		s += fmt.Sprintf(" as claim %d with %d entries", c.Claim, c.ID)
	case Append:
		s += fmt.Sprintf(" under claim %d: %d %q", c.Claim, c.ID, c.Data)
	case Trim:
		s += fmt.Sprintf(" to %d", c.ID)
	case Read:
		s += fmt.Sprintf(": %q from %d on", c.Data, c.ID)
	}
	return s + ": " + string(c.Answer)
}
