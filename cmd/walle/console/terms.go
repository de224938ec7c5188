package console

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	termsShown = 8
	termProbes = 16 // entries that one step of the search reads
)

// term describes the entries that were appended in one term.
type term struct {
	Term    int64
	Entries span
	Began   time.Time
}

// Count returns how many entries the term has.
func (t term) Count() int64 { return t.Entries.To - t.Entries.From + 1 }

// probe is an entry without its data.
type probe struct {
	ID, Term int64
	Time     time.Time
}

// loadTerms lists the last terms that have entries. GROUP BY term would read the whole stream. But terms never decrease
// along a stream, so the first entry of each term can be found as in a binary search.
func loadTerms(ctx context.Context, s *session, q params) (any, error) {
	t, err := openTable(ctx, s, q)
	if err != nil {
		return nil, err
	}
	var terms []term
	for rest := t.kept; !rest.empty() && len(terms) < termsShown; {
		first, err := t.startOfLastTerm(ctx, rest)
		if err != nil {
			return nil, err
		}
		terms = append(terms, term{first.Term, span{first.ID, rest.To}, first.Time})
		rest.To = first.ID - 1
	}
	return &terms, nil
}

// startOfLastTerm returns the first entry in a span that has the same term as the span's last entry.
func (t *table) startOfLastTerm(ctx context.Context, within span) (probe, error) {
	for {
		var ids []string
		for id, step := within.To, (within.To-within.From)/termProbes+1; id >= within.From; id -= step {
			ids = append(ids, strconv.FormatInt(id, 10))
		}
		probes, err := selectAll[probe](ctx, t.session, fmt.Sprintf(
			"SELECT entry_id, term, appended_at FROM %s\nWHERE entry_id IN (%s) ORDER BY entry_id DESC",
			t.relation, strings.Join(ids, ", ")))
		if err != nil {
			return probe{}, err
		}
		if len(probes) < len(ids) {
			return probe{}, &problem{Title: "The stream has changed while its terms were read"}
		}
		first := probes[0]
		for _, p := range probes {
			if p.Term != first.Term {
				within.From = p.ID + 1
				break
			}
			first = p
		}
		if within.To = first.ID; within.From == within.To {
			return first, nil
		}
	}
}
