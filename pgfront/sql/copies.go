package sql

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// maxNameParts bounds a dotted name.
const maxNameParts = 256

// checkCopies refuses the two constructs for which PostgreSQL's parser needs memory out of proportion to the text's
// length. That memory is outside Go's heap, so the node's accounting would not see it.
func (p piece) checkCopies() *pgerror.Error {
	dots, updates := 0, false
	for i, t := range p.tokens {
		switch {
		case !p.is(t, '.'):
			updates = updates || p.isWord(t, "update")
		case i >= 2 && p.is(p.tokens[i-2], '.'):
			dots++
		default:
			dots = 1
		}
		if dots == maxNameParts { // for a setting's dotted name, the parser copies the name once for each part
			return p.errCopies(t).WithDetail("A name may have %d parts.", maxNameParts)
		}
	}
	if updates {
		return p.checkAssignments()
	}
	return nil
}

// checkAssignments limits UPDATE … SET (a, b) = source. The tree has a copy of the source for each column, and the
// source may contain another UPDATE. To be safe, the check assumes that the source is as large as the whole
// statement.
func (p piece) checkAssignments() *pgerror.Error {
	most := min(maxTokens/len(p.tokens), MaxQuery/int(p.after.end-p.base))
	copies, sets := 1, false
	var columns []int // the number of columns in each open bracket
	for i, t := range p.tokens {
		top := len(columns) - 1
		switch {
		case p.isWord(t, "set"):
			sets = true
		case !sets:
		case p.is(t, '('):
			columns = append(columns, 1)
		case top >= 0 && p.is(t, ','):
			columns[top]++
		case top >= 0 && p.is(t, ')'):
			if i+1 < len(p.tokens) && p.text(p.tokens[i+1])[0] == '=' {
				copies *= columns[top]
			}
			columns = columns[:top]
		}
		if copies > max(most, 1) {
			return p.errCopies(t).WithDetail("It assigns to too many columns at once.")
		}
	}
	return nil
}

func (p piece) errCopies(t token) *pgerror.Error {
	return &pgerror.Error{Code: pgerrcode.StatementTooComplex, Message: "statement too complex", Position: p.position(t)}
}
