package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

// checkRemains returns an error if some entries of the span whole, which is about to be abandoned, can still be read.
// One flipped bit makes an object unusable for moves and restores, but spoils only one of its frames.
func (l *lossSearch) checkRemains(ctx context.Context, whole object.Span) error {
	var queries []string
	for _, n := range l.damaged {
		runs, err := l.stream.Folder.intactRuns(ctx, n)
		if err != nil {
			return auditError(err)
		}
		for _, run := range runs {
			if run = run.Within(whole); run.First <= run.Last {
				queries = append(queries, fmt.Sprintf("SELECT * FROM %s WHERE entry_id BETWEEN %d AND %d",
					quote.Name(l.stream.Name), run.First, run.Last))
			}
		}
	}
	if queries == nil {
		return nil
	}
	return state.Invalid("Some entries of a damaged object can still be read, and would be abandoned too.",
		fmt.Sprintf("Save the result of %s. Then repeat the statement with FORCE at its end.",
			strings.Join(queries, " UNION ALL "))) // a scan with OR would read the entries in between
}

// intactRuns returns the entries of a damaged object that can be read.
func (f Folder) intactRuns(ctx context.Context, n object.Name) (runs []object.Span, _ error) {
	x, err := f.Index(ctx, n)
	if errors.As(err, new(*DamageError)) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for i := range x.Frames {
		switch _, err := f.frame(ctx, n, x, i); {
		case errors.As(err, new(*DamageError)):
		case err != nil:
			return nil, err
		case runs != nil && runs[len(runs)-1].Last+1 == x.Span(i).First:
			runs[len(runs)-1].Last = x.Span(i).Last
		default:
			runs = append(runs, x.Span(i))
		}
	}
	return runs, nil
}
