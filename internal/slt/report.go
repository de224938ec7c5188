package slt

import "fmt"

// A Report is the result of one run of a script.
type Report struct {
	Problems []Problem
	// Checked and Skipped count the script's statements, queries and notices. A record in a loop counts once. Skipped
	// are those that never ran, because of a guard, a halt or an earlier problem.
	Checked, Skipped int
}

// A Problem is a record whose outcome was not the expected one, or that could not be run.
type Problem struct {
	File, SQL, Complaint string
	Line                 int
	Kind                 Kind

	edits []edit // make the record expect the actual outcome; nil if no edit can
}

// Kind classifies a Problem.
type Kind int

const (
	// Outdated means that the SQL has succeeded or failed as expected, but with other rows, another count or another
	// error. Script.Rewrite can bring the record up to date.
	Outdated Kind = iota
	// Failed is any other wrong outcome, such as an unexpected error, an unexpected success, or no answer in time.
	Failed
	// Broken means that the record could not be run, because of a mistake in the script or a node that is not there.
	Broken
)

func (p Problem) String() string {
	s := fmt.Sprintf("%s:%d: %s", p.File, p.Line, p.Complaint)
	if p.SQL != "" {
		s += "\n  SQL:\n" + indent(p.SQL)
	}
	return s
}
