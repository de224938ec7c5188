package sequencer

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Witness names a row that occurs in only one request, because one of the row's values was generated for that request.
// Finding the row in the log thus shows that the request was appended (S15). The zero Witness names no row.
type Witness struct {
	Row   int // an index of Request.Rows
	Value Generated
}

// Generated is a kind of value that identifies its row.
type Generated uint8

const (
	DrawnNumber Generated = iota + 1 // the counter's column has a number that Service.Draw has returned for this row
	RandomUUID                       // a column has a new random uuid
)

// recognizer finds the groups of a log that equal requests with a witness. It must see the entries in their order, from
// the beginning of a group.
type recognizer struct {
	schema     *state.Schema
	byFirstRow map[uint64][]*request // the requests, by the digest of their first row
	groups     map[*request][]Result // the groups that equal each request

	group      Result     // the group being read; zero between two groups
	candidates []*request // the requests whose leading rows equal the entries of group so far
}

func newRecognizer(schema *state.Schema) *recognizer {
	return &recognizer{schema: schema, byFirstRow: make(map[uint64][]*request), groups: make(map[*request][]Result)}
}

// lookFor adds a request, if it has a witness.
func (c *recognizer) lookFor(r *request) {
	if r.Witness.Value != 0 && !r.DryRun {
		sum := digest(c.schema, r.Rows[0])
		c.byFirstRow[sum] = append(c.byFirstRow[sum], r)
	}
}

// visit takes the next entry, with the digest of its data.
func (c *recognizer) visit(e *replication.Entry, sum uint64) {
	g := &c.group
	if g.First == 0 {
		g.First, g.Term, g.AppendedAt = e.ID, e.Term, time.UnixMicro(e.AppendedAt).UTC()
		c.candidates = slices.Clone(c.byFirstRow[sum])
	}
	g.Last = e.ID
	nth, entry := int(e.ID-g.First), cutVersion(c.schema, e.Data)
	c.candidates = slices.DeleteFunc(c.candidates, func(r *request) bool {
		sent, isLast := cutVersion(c.schema, r.Rows[nth]), nth == len(r.Rows)-1
		return isLast != e.GroupEnd || !bytes.Equal(sent.before, entry.before) || !bytes.Equal(sent.after, entry.after)
	})
	if len(c.candidates) > 0 && len(entry.version) == versionBytes {
		g.Versions = append(g.Versions, int64(binary.BigEndian.Uint64(entry.version)))
	}
	if e.GroupEnd {
		for _, r := range c.candidates {
			c.groups[r] = append(c.groups[r], *g)
		}
		*g = Result{}
	}
}

// ownGroups returns the results of the requests whose witnesses prove that they were appended. It refreshes the
// catalog after the entries have been read. The catalog then shows every setval that could have caused a witness's
// number to be drawn twice.
func (s search) ownGroups(ctx context.Context, c *recognizer, sentAfter map[*request]replication.EntryID) (map[*request]Result, error) {
	if len(c.groups) == 0 {
		return nil, nil
	}
	fresh, err := s.Catalog.Names.ConfirmLog(ctx, s.stream)
	if err != nil {
		return nil, err
	}
	own := make(map[*request]Result)
	for r, groups := range c.groups {
		groups = slices.DeleteFunc(groups, func(g Result) bool { return g.First <= sentAfter[r] || !s.isBrokenTerm(g.Term) })
		switch {
		case len(groups) != 1: // if there are two, one is a copy that a client has made
		case r.Witness.Value == RandomUUID, fresh.DrawnOnce(s.stream, numberOf(c.schema, r.Rows[r.Witness.Row])):
			own[r] = groups[0]
		}
	}
	return own, nil
}

// isBrokenTerm reports whether the claim behind the broken pipe may have written in the given term. That claim may
// have moved on to a later term than it announced, but not to the term of a successor on another node.
func (s search) isBrokenTerm(term replication.Term) bool {
	return s.broken.term.Load() <= uint64(term) && (uint64(term) < s.next.term.Load() || s.next.node == s.broken.node)
}
