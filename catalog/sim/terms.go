package sim

import "fmt"

// checkTerms checks the terms that clients were told. A term is a fencing token: it belongs to one claim, it never falls
// while that lasts, and a claim that succeeds later gets a greater one.
func checkTerms(trusts []*trust) error {
	for i, b := range trusts {
		for _, a := range trusts[:i] {
			if a.statement.stream != b.statement.stream {
				continue
			}
			same, after := a.claim == b.claim, a.statement.ended.order < b.statement.began.order
			switch {
			case !same && a.statement.term == b.statement.term:
				return fmt.Errorf("two claims have term %d:\n%v\n%v", a.statement.term, a.statement, b.statement)
			case after && b.statement.term < a.statement.term:
				return fmt.Errorf("term %d comes after term %d:\n%v\n%v", b.statement.term, a.statement.term, a.statement, b.statement)
			}
		}
	}
	return nil
}
