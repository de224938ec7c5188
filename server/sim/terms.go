package sim

import (
	"fmt"

	"github.com/walle-log/walle/engine"
)

// checkTerms checks the terms that clients were told. A term is a fencing token: it belongs to one claim, and no claim
// or renewal returns a lower term afterwards. Only the statement view, which reads the writer as walle.writers does,
// may show an outdated term.
func checkTerms(statements []*statement, trusts []*trust) error {
	claims := make(map[*statement]*engine.Claim)
	for _, t := range trusts {
		claims[t.statement] = t.claim
	}
	told := make(map[int][]*statement)
	for _, b := range statements {
		if b.term == 0 || b.outcome != done {
			continue
		}
		for _, a := range told[b.stream] {
			same := claims[a] == claims[b]
			after := a.ended.order < b.began.order
			// A view tells only the writer's name, not its claim. So equal names count as the same claim, unless b is a
			// CLAIM that began after a had ended.
			if a.verb == view || b.verb == view {
				same = a.writer == b.writer && !(after && b.verb == claim)
			}
			switch {
			case a.term == b.term && !same:
				return fmt.Errorf("two claims have term %d:\n%v\n%v", a.term, a, b)
			case a.term > b.term && after && b.verb != view:
				return fmt.Errorf("term %d comes after term %d:\n%v\n%v", b.term, a.term, a, b)
			}
		}
		told[b.stream] = append(told[b.stream], b)
	}
	return nil
}
