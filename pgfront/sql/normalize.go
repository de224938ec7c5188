package sql

import (
	"iter"
	"strconv"
	"strings"
)

// The statistics and the log of slow statements identify a statement by its normal form, which has no values and no
// comments:
//
//	INSERT INTO s VALUES (-1, 'a'), (2, $1)     INSERT INTO s VALUES ($2, $3) /*, ... */
//	SELECT * FROM s WHERE n IN (1, 2, 3)        SELECT * FROM s WHERE n IN ($1 /*, ... */)
//
// The parser hashes the normal form while it has the tokens, and stores the hash in the statement. A cached statement is
// therefore not hashed again. The text of the normal form is built only when Normalized is called.

// Fingerprint returns a hash of the statement's normal form, which ignores white space and letter case. It is the
// same on all nodes.
func (s *Source) Fingerprint() uint64 { return s.fingerprint }

// maxNormalized is about how many bytes of the normal form Normalized returns.
const maxNormalized = 1 << 10

// Normalized returns the beginning of the statement's normal form.
func (s *Source) Normalized() string {
	p, lastParam := pieceOf(s.Text()), s.params
	var b strings.Builder
	for i, kind := range p.elements() {
		t := p.tokens[i]
		if i > 0 && (kind == elementMore || t.start > p.tokens[i-1].end) {
			b.WriteByte(' ')
		}
		switch {
		case kind == elementMore:
			b.WriteString("/*, ... */")
		case kind == elementValue && t.kind != tokenParam:
			lastParam++
			b.WriteString("$" + strconv.Itoa(lastParam))
		default:
			b.WriteString(p.text(t))
		}
		if b.Len() > maxNormalized {
			return strings.ToValidUTF8(b.String()[:maxNormalized], "") + "…"
		}
	}
	return b.String()
}

// pieceOf returns the tokens of a statement's text. It returns no tokens if there are too many.
func pieceOf(text string) piece {
	s, err := scan(text, maxTokens)
	if err != nil {
		return piece{}
	}
	return piece{scanned: s, tokens: s.tokens[:len(s.tokens)-1]}
}

// fingerprint computes the FNV-1a hash of the normal form. It does not use hash/fnv, which would need a lower-case copy
// of each word.
func (p piece) fingerprint() uint64 {
	const basis, prime = 14695981039346656037, 1099511628211
	hash := uint64(basis)
	for i, kind := range p.elements() {
		hash = (hash ^ uint64(kind)) * prime
		if kind != elementToken {
			continue
		}
		for _, c := range []byte(p.text(p.tokens[i])) {
			if isUpper(c) && p.tokens[i].kind == tokenWord {
				c += 'a' - 'A'
			}
			hash = (hash ^ uint64(c)) * prime
		}
	}
	return hash
}

// element is a kind of part of the normal form.
type element uint8

const (
	elementToken element = iota // a token as it was written
	elementValue                // a literal or a parameter
	elementMore                 // all but the first of the values in a list, or of the rows of VALUES
)

// elements yields the parts of the normal form, each with the index of its first token.
func (p piece) elements() iter.Seq2[int, element] {
	return func(yield func(int, element) bool) {
		setting, generated := p.settingValues(), p.generatedName()
		more, moreEnd := 0, 0 // the range of tokens that the next elementMore stands for
		for i := 0; i < len(p.tokens); {
			kind, end := elementToken, i+1
			switch valueEnd := p.valueEnd(i); {
			case i == more && more < moreEnd:
				kind, end = elementMore, moreEnd
			case valueEnd > i:
				kind, end = elementValue, valueEnd
			case i == generated, i >= setting && !p.at(i, ',') && !p.isWord(p.tokens[i], "default"):
				kind = elementValue
			case i >= moreEnd:
				more, moreEnd = p.repetitions(i)
			}
			if !yield(i, kind) {
				return
			}
			i = end
		}
	}
}

// valueEnd returns the index after the literal or parameter at i, or i if there is none.
func (p piece) valueEnd(i int) int {
	if i == 0 || i >= len(p.tokens) {
		return i
	}
	switch t := p.tokens[i]; t.kind {
	case tokenString, tokenNumber, tokenParam:
		return i + 1
	case tokenWord:
		if p.isOneOf(i, "null", "true", "false") && !p.isOneOf(i-1, "is", "not") {
			return i + 1
		}
	case tokenOperator:
		if p.text(t) == "-" && i+1 < len(p.tokens) && p.tokens[i+1].kind == tokenNumber && p.expectsOperand(i-1) {
			return i + 2
		}
	}
	return i
}

// expectsOperand reports whether a minus after the token at i is surely a sign.
func (p piece) expectsOperand(i int) bool {
	return p.tokens[i].kind == tokenOperator || p.at(i, '(') || p.at(i, '[') || p.at(i, ',') ||
		p.isOneOf(i, "select", "between", "and", "then", "else", "to")
}

// repetitions returns the range of tokens after the first item of a list. The word at index i introduces the list.
// The range is empty if no list starts there.
func (p piece) repetitions(i int) (from, to int) {
	switch {
	case !p.at(i+1, '(') && !p.at(i+1, '['):
	case p.isOneOf(i, "values"):
		from = p.closing(i+1) + 1
		for to = from; p.at(to, ',') && p.at(to+1, '('); {
			to = p.closing(to+1) + 1
		}
	case p.isOneOf(i, "in", "array"):
		from = p.valueEnd(i + 2)
		for to = from; p.at(to, ',') && p.valueEnd(to+1) > to+1; {
			to = p.valueEnd(to + 1)
		}
	}
	return from, to
}

// settingValues returns the index at which the values of SET or ALTER ROLE … SET begin. Those values may be written
// like names. For other statements, the index is beyond the last token.
func (p piece) settingValues() int {
	altersRole := p.isOneOf(0, "alter") && p.isOneOf(1, "role", "user")
	if !altersRole && !p.isOneOf(0, "set") {
		return len(p.tokens)
	}
	for i := p.find("set"); i >= 0 && i < len(p.tokens); i++ {
		if p.isOneOf(i, "to") || p.text(p.tokens[i]) == "=" {
			return i + 1
		}
	}
	return len(p.tokens)
}

// generatedName returns the index of the name in a statement about a savepoint, or in DEALLOCATE, or else -1. Drivers
// make up a new name each time, so it counts as a value.
func (p piece) generatedName() int {
	last := len(p.tokens) - 1
	switch {
	case p.isOneOf(0, "savepoint"),
		p.isOneOf(0, "release") && (last == 1 || p.isOneOf(1, "savepoint")),
		p.isOneOf(0, "rollback") && p.find("to") >= 0,
		p.isOneOf(0, "deallocate") && !p.isOneOf(last, "all"):
		return last
	}
	return -1
}
