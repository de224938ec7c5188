package history

import (
	"cmp"
	"slices"
)

// A Source is a kind of answer that contains a term.
type Source string

const (
	FromClaim   Source = "CLAIM"
	FromRenew   Source = "RENEW"
	FromInsert  Source = "INSERT"
	FromWriters Source = "walle.writers"
)

// A Token is a term that a client was told, and may give to other systems as a fencing token.
type Token struct {
	Span
	Source Source
	Writer string // whose term it is
	Term   int64
}

// Told records a term from RENEW or walle.writers. The terms of claims and appends are recorded by View and Appended.
func (s *Stream) Told(t Token) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens = append(s.tokens, t)
}

// allTokens returns every term that a client was told.
func (s *Stream) allTokens() []Token {
	tokens := slices.Clone(s.tokens)
	for _, v := range s.views {
		if v.Claim != 0 {
			tokens = append(tokens, Token{v.Span, FromClaim, v.Who, v.Claim})
		}
	}
	for _, a := range s.attempts {
		if a.Outcome == Applied && !s.Shared {
			tokens = append(tokens, Token{a.Span, FromInsert, a.Who, a.Term})
		}
	}
	return tokens
}

// checkTokensUnique finds terms that were given to two writers.
func (s *Stream) checkTokensUnique(tokens []Token) {
	last := map[int64]Token{}
	for _, t := range tokens {
		if other, ok := last[t.Term]; ok && other.Writer != t.Writer {
			s.complainLocked("term %d has two writers: %s, and %s", t.Term, other, t)
		}
		last[t.Term] = t
	}
}

// checkTokensGrow checks that terms grow. A CLAIM must return a term above every term that any client was told before
// the CLAIM began. A RENEW must not return a term below one that a writer was told. walle.writers may be behind.
func (s *Stream) checkTokensGrow(tokens []Token) {
	byCall := slices.SortedFunc(slices.Values(tokens), func(a, b Token) int { return cmp.Compare(a.Call, b.Call) })
	byReturn := slices.SortedFunc(slices.Values(tokens), func(a, b Token) int { return cmp.Compare(a.Return, b.Return) })
	var highest, highestOfWriters Token
	next := 0
	for _, t := range byCall {
		for ; byReturn[next].Return < t.Call; next++ {
			told := byReturn[next]
			if told.Term > highest.Term {
				highest = told
			}
			if told.Term > highestOfWriters.Term && told.Source != FromWriters {
				highestOfWriters = told
			}
		}
		switch {
		case t.Source == FromClaim && t.Term <= highest.Term:
			s.complainLocked("term %d of %s is not above term %d of %s", t.Term, t, highest.Term, highest)
		case t.Source == FromRenew && t.Term < highestOfWriters.Term:
			s.complainLocked("term %d of %s is below term %d of %s", t.Term, t, highestOfWriters.Term, highestOfWriters)
		}
	}
}

func (t Token) String() string { return t.Writer + " (" + string(t.Source) + at(t.Return) + ")" }
