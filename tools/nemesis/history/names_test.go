package history

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// orders makes a correct record: jobs gets two entries, is renamed to old, and is created again
// with one other entry.
func orders(n *Names) (next func(Call)) {
	now := time.Duration(0)
	next = func(c Call) {
		c.Who = "a"
		c.Span = Span{now, now + ms}
		now += 2 * ms
		n.Called(c)
	}
	next(Call{Act: Create, Name: "jobs", Answer: Done})
	next(Call{Act: Claim, Name: "jobs", Claim: 1, ID: 0, Answer: Done})
	next(Call{Act: Append, Name: "jobs", Claim: 1, ID: 1, Data: []string{"x"}, Answer: Done})
	next(Call{Act: Append, Name: "jobs", Claim: 1, ID: 2, Data: []string{"y"}, Answer: Done})
	next(Call{Act: Rename, Name: "jobs", To: "old", Answer: Done})
	next(Call{Act: Create, Name: "jobs", Answer: Done})
	next(Call{Act: Claim, Name: "jobs", Claim: 2, ID: 0, Answer: Done})
	next(Call{Act: Append, Name: "jobs", Claim: 2, ID: 1, Data: []string{"z"}, Answer: Done})
	return next
}

// TestNames fails if the check misses a name that means the wrong stream, or reports a
// violation in a correct record.
func TestNames(t *testing.T) {
	read := func(name string, first int64, data ...string) Call {
		return Call{Act: Read, Name: name, ID: first, Data: data, Answer: Done}
	}
	for _, c := range []struct {
		name  string
		calls []Call
		right bool
	}{
		{"nothing", nil, true},
		{"all is found", []Call{read("old", 1, "x", "y"), read("jobs", 1, "z")}, true},
		{"an entry is lost", []Call{read("old", 1, "x")}, false},
		{"the new stream is empty", []Call{read("jobs", 0)}, false},
		{"the name means the old stream", []Call{read("jobs", 1, "x", "y")}, false},
		{"the old stream is gone", []Call{{Act: Read, Name: "old", Answer: NoStream}}, false},
		{"a name that was never there", []Call{{Act: Read, Name: "new", Answer: NoStream}}, true},
		{"a drop", []Call{{Act: Drop, Name: "jobs", Answer: Done}, read("old", 1, "x", "y"), {Act: Claim, Name: "jobs", Answer: NoStream}}, true},
		{"a drop of the wrong stream", []Call{{Act: Drop, Name: "jobs", Answer: Done}, {Act: Read, Name: "old", Answer: NoStream}}, false},
		{"a dropped stream is back", []Call{{Act: Drop, Name: "jobs", Answer: Done}, read("jobs", 1, "z")}, false},
		{"a second stream of one name", []Call{{Act: Create, Name: "jobs", Answer: Done}}, false},
		{"a name that is taken", []Call{{Act: Create, Name: "jobs", Answer: Exists}, {Act: Rename, Name: "jobs", To: "old", Answer: Exists}}, true},
		{"a name that is free, and said to be taken", []Call{{Act: Create, Name: "new", Answer: Exists}}, false},
		{"a drop without an answer, which was done", []Call{{Act: Drop, Name: "old", Answer: NoAnswer}, {Act: Read, Name: "old", Answer: NoStream}}, true},
		{"a drop without an answer, which was done late", []Call{{Act: Drop, Name: "old", Answer: NoAnswer}, read("old", 1, "x", "y"), {Act: Read, Name: "old", Answer: NoStream}}, true},
		{"a drop without an answer, which was done twice", []Call{
			{Act: Drop, Name: "old", Answer: NoAnswer}, {Act: Read, Name: "old", Answer: NoStream}, {Act: Create, Name: "old", Answer: Done}, {Act: Read, Name: "old", Answer: NoStream},
		}, false},
		{"an append to the wrong stream", []Call{{Act: Append, Name: "jobs", Claim: 1, ID: 3, Data: []string{"w"}, Answer: Done}}, false},
		{"an append under the new name", []Call{{Act: Append, Name: "old", Claim: 1, ID: 3, Data: []string{"w"}, Answer: Done}, read("old", 1, "x", "y", "w")}, true},
		{"an append without an answer, which is there", []Call{{Act: Append, Name: "jobs", Claim: 2, Data: []string{"w"}, Answer: NoAnswer}, read("jobs", 1, "z", "w")}, true},
		{"an append without an answer, which is not there", []Call{{Act: Append, Name: "jobs", Claim: 2, Data: []string{"w"}, Answer: NoAnswer}, read("jobs", 1, "z")}, true},
		{"an append without an answer, which comes in after the next claim", []Call{
			{Act: Append, Name: "jobs", Claim: 2, Data: []string{"w"}, Answer: NoAnswer}, {Act: Claim, Name: "jobs", Claim: 3, ID: 1, Answer: Done}, read("jobs", 1, "z", "w"),
		}, false},
		{"an append after the next claim", []Call{
			{Act: Claim, Name: "jobs", Claim: 3, ID: 1, Answer: Done}, {Act: Append, Name: "jobs", Claim: 2, ID: 2, Data: []string{"w"}, Answer: Done},
		}, false},
		{"an append to a dropped stream whose name has passed on", []Call{
			{Act: Drop, Name: "jobs", Answer: Done}, {Act: Rename, Name: "old", To: "jobs", Answer: Done}, {Act: Append, Name: "jobs", Claim: 2, Answer: NoStream},
		}, true},
		{"a fenced writer is told that its stream is gone", []Call{
			{Act: Claim, Name: "jobs", Claim: 3, ID: 1, Answer: Done}, {Act: Append, Name: "jobs", Claim: 2, Answer: NoStream},
		}, false},
		{"a claim of the wrong stream", []Call{{Act: Claim, Name: "jobs", Claim: 3, ID: 2, Answer: Done}}, false},
		{"a trim", []Call{{Act: Trim, Name: "old", ID: 2, Answer: Done}, read("old", 2, "y"), read("old", 1, "x", "y")}, true},
		{"a trim of the wrong stream", []Call{{Act: Trim, Name: "jobs", ID: 2, Answer: Done}, read("old", 2, "y")}, false},
		{"a trim of all", []Call{{Act: Trim, Name: "old", ID: 3, Answer: Done}, read("old", 0)}, true},
		{"a trim to the last entry, which is gone too", []Call{{Act: Trim, Name: "old", ID: 2, Answer: Done}, read("old", 0)}, false},
		{"more is trimmed than was asked for", []Call{{Act: Trim, Name: "old", ID: 2, Answer: Done}, read("old", 3)}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := &Names{Names: []string{"jobs", "old", "new"}}
			next := orders(n)
			for _, call := range c.calls {
				next(call)
			}
			n.Check()
			if found := n.Violations(); (len(found) == 0) != c.right {
				t.Errorf("found %s", strings.Join(found, "\n"))
			}
		})
	}
}

// TestNamesAtOnce fails where calls of one time would be held to one order.
func TestNamesAtOnce(t *testing.T) {
	for _, c := range []struct {
		name  string
		calls []Call
		right bool
	}{
		{"a stream is renamed while it is appended to", []Call{
			{Span: Span{50 * ms, 59 * ms}, Act: Append, Name: "jobs", Claim: 2, ID: 2, Data: []string{"w"}, Answer: Done},
			{Span: Span{51 * ms, 52 * ms}, Act: Rename, Name: "jobs", To: "new", Answer: Done},
			{Span: Span{53 * ms, 54 * ms}, Act: Read, Name: "new", ID: 1, Data: []string{"z"}, Answer: Done},
			{Span: Span{60 * ms, 61 * ms}, Act: Read, Name: "new", ID: 1, Data: []string{"z", "w"}, Answer: Done},
		}, true},
		{"a writer has not heard of a change that others see", []Call{
			{Span: Span{50 * ms, 59 * ms}, Act: Drop, Name: "jobs", Answer: Done},
			{Span: Span{51 * ms, 52 * ms}, Act: Read, Name: "jobs", Answer: NoStream},
			{Span: Span{53 * ms, 54 * ms}, Act: Append, Name: "jobs", Claim: 2, ID: 2, Data: []string{"w"}, Answer: Done},
		}, true},
		{"a writer has not heard of a change that is over", []Call{
			{Span: Span{50 * ms, 51 * ms}, Act: Rename, Name: "jobs", To: "new", Answer: Done},
			{Span: Span{53 * ms, 54 * ms}, Act: Append, Name: "jobs", Claim: 2, ID: 2, Data: []string{"w"}, Answer: Done},
		}, false},
		{"an entry is read before it goes with its stream", []Call{
			{Span: Span{50 * ms, 59 * ms}, Act: Append, Name: "jobs", Claim: 2, Data: []string{"w"}, Answer: NoStream},
			{Span: Span{51 * ms, 52 * ms}, Act: Read, Name: "jobs", ID: 1, Data: []string{"z", "w"}, Answer: Done},
			{Span: Span{53 * ms, 54 * ms}, Act: Drop, Name: "jobs", Answer: Done},
		}, true},
		{"an entry is read that was refused because its stream was renamed", []Call{
			{Span: Span{50 * ms, 59 * ms}, Act: Append, Name: "jobs", Claim: 2, Data: []string{"w"}, Answer: NoStream},
			{Span: Span{53 * ms, 54 * ms}, Act: Rename, Name: "jobs", To: "new", Answer: Done},
			{Span: Span{60 * ms, 61 * ms}, Act: Read, Name: "new", ID: 1, Data: []string{"z", "w"}, Answer: Done},
		}, false},
		{"one of two drops is done", []Call{
			{Span: Span{50 * ms, 59 * ms}, Act: Drop, Name: "jobs", Answer: Done},
			{Span: Span{51 * ms, 52 * ms}, Act: Drop, Name: "jobs", Answer: NoStream},
		}, true},
		{"both of two drops are done", []Call{
			{Span: Span{50 * ms, 59 * ms}, Act: Drop, Name: "jobs", Answer: Done},
			{Span: Span{51 * ms, 52 * ms}, Act: Drop, Name: "jobs", Answer: Done},
		}, false},
	} {
		n := &Names{Names: []string{"jobs", "old", "new"}}
		orders(n)
		for _, call := range c.calls {
			n.Called(call)
		}
		n.Check()
		if found := n.Violations(); (len(found) == 0) != c.right {
			t.Errorf("%s: found %s", c.name, strings.Join(found, "\n"))
		}
	}
}

// TestNamesWithoutAnswers fails where a record with as many lost answers as a run
// has cannot be judged in time.
func TestNamesWithoutAnswers(t *testing.T) {
	n := &Names{Names: []string{"jobs", "old", "new"}}
	next := orders(n)
	for i := range 500 {
		next(Call{Act: Append, Name: "jobs", Claim: 2, ID: int64(2 + i), Data: []string{fmt.Sprint(i)}, Answer: Done})
		if i%100 == 0 {
			next(Call{Act: Drop, Name: "old", Answer: NoAnswer})
			next(Call{Act: Append, Name: "old", Claim: 1, Data: []string{fmt.Sprint("?", i)}, Answer: NoAnswer})
		}
	}
	n.Check()
	if found := n.Violations(); len(found) > 0 {
		t.Fatal(found)
	}
}
