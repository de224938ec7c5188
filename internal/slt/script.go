package slt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Script is a parsed file. Lines keeps the text it came from, for messages and for rewriting.
type Script struct {
	Name    string
	Lines   []string
	Records []Record
}

// A Record is one step of a script, with its guards.
type Record struct {
	Line  int      // the line of the directive, from 1
	Only  []string // tags that must all hold
	Skip  []string // tags of which none may hold
	Async bool     // start, and leave the outcome to await
	Step  Step
}

// A Step is one of the types below.
type Step interface{ step() }

// Run is a statement or query: SQL to send and the outcome to expect.
type Run struct {
	SQL    string
	Args   []*string // parameters as text; nil sends none, by the simple protocol
	Expect Expectation
	// WantFrom and WantTo locate the expected outcome in Script.Lines, for -rewrite. WantFrom is the line after
	// the SQL, and WantTo is exclusive. They are equal if the record has no expected outcome yet.
	WantFrom, WantTo int
}

// An Expectation is one of OK, Count, Failure, Rows.
type Expectation interface{ expectation() }

type (
	// OK accepts every success.
	OK struct{}
	// Count demands a command tag with N rows.
	Count struct{ N int64 }
	// Failure demands an error that matches Pattern. If Pattern is nil, the error must equal Text.
	Failure struct {
		Pattern *regexp.Regexp
		Text    string
	}
	// Rows demands a result set.
	Rows struct {
		Types  string
		Sort   Sort
		Retry  bool
		Label  string
		Lines  []string // as written after ----
		SQLite bool     // Lines are in the format of sqlite.go
	}
)

func (OK) expectation()      {}
func (Count) expectation()   {}
func (Failure) expectation() {}
func (Rows) expectation()    {}

// Sort says how rows are brought into an order before they are compared.
type Sort string

// The ways to sort.
const (
	NoSort    Sort = "nosort"
	RowSort   Sort = "rowsort"
	ValueSort Sort = "valuesort"
)

type (
	// Stream makes a fresh, claimed stream.
	Stream struct{ Name, Options string }
	// Connection selects a session. Node 0 leaves the choice to the runner.
	Connection struct {
		Name string
		Node int
	}
	// Reconnect closes a session and opens it again. Node 0 means the same node as before.
	Reconnect Connection
	// Notice awaits a notice on the current session.
	Notice struct{ Pattern *regexp.Regexp }
	// Await joins the async record of a session.
	Await struct{ Session string }
	// Cancel sends a cancel request for a session.
	Cancel struct{ Session string }
	// Let binds the one value of a query to a variable.
	Let struct {
		Var, SQL string
		Last     bool // the row may have other columns before the value
	}
	// Loop repeats Body with Var from From to To-1.
	Loop struct {
		Var      string
		From, To int
		Body     []Record
	}
	// Nodes demands a cluster of N nodes that the runner controls.
	Nodes struct{ N int }
	// NodeAction acts on the process of a node.
	NodeAction struct {
		Node   int
		Action string
		Flags  []string // flags for "walle start"
	}
	// HashThreshold sets the number of values above which results are compared by hash; 0 is never.
	HashThreshold struct{ N int }
	// Halt ends the script.
	Halt struct{}
)

func (Run) step()           {}
func (Stream) step()        {}
func (Connection) step()    {}
func (Reconnect) step()     {}
func (Notice) step()        {}
func (Await) step()         {}
func (Cancel) step()        {}
func (Let) step()           {}
func (Loop) step()          {}
func (Nodes) step()         {}
func (NodeAction) step()    {}
func (HashThreshold) step() {}
func (Halt) step()          {}

// Needs returns the number of nodes that the script demands for itself, or 0 if it demands none.
func (s *Script) Needs() int {
	for _, rec := range s.Records {
		if n, ok := rec.Step.(Nodes); ok {
			return n.N
		}
	}
	return 0
}

// guarded reports whether the record's guards let it run on a target with these tags.
func (r Record) guarded(tags map[string]bool) bool {
	for _, tag := range r.Only {
		if !tags[tag] {
			return false
		}
	}
	for _, tag := range r.Skip {
		if tags[tag] {
			return false
		}
	}
	return true
}

// ActsOnNodes reports whether the script stops, starts or adds nodes, so that it cannot share its cluster.
func (s *Script) ActsOnNodes() bool { return count[NodeAction](s.Records) > 0 }

// Checks returns the number of the script's statements, queries and notices.
func (s *Script) Checks() int { return count[Run](s.Records) + count[Notice](s.Records) }

// count returns the number of records whose step is an S, including those in loops.
func count[S Step](recs []Record) (n int) {
	for _, rec := range recs {
		switch step := rec.Step.(type) {
		case S:
			n++
		case Loop:
			n += count[S](step.Body)
		}
	}
	return n
}

// SetsPassword reports whether the script may give a role a password. That locks the sessions of other scripts out,
// because they name no role.
func (s *Script) SetsPassword() bool {
	return slices.ContainsFunc(s.Lines, func(line string) bool { return strings.Contains(line, " PASSWORD '") })
}

// Skips returns why the script does not apply to target, or "" if it does.
func (s *Script) Skips(target Target) string {
	if n := s.Needs(); n > 0 && (target.Act == nil || target.Nodes != n) {
		return fmt.Sprintf("needs %d nodes of its own", n)
	}
	tags := target.Tags()
	for _, rec := range s.Records {
		if !rec.guarded(tags) {
			continue
		}
		if _, halts := rec.Step.(Halt); halts {
			return "does not apply to this target"
		}
		return ""
	}
	return "does not apply to this target"
}
