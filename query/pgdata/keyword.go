package pgdata

import (
	_ "embed"
	"strings"
	"sync"
)

//go:embed keywords.tsv
var keywordsTSV string

//go:embed zones.tsv
var zonesTSV string

//go:embed tokens.tsv
var tokensTSV string

// Token is a kind of token that the parser of text search tells apart.
type Token struct {
	ID                int
	Name, Description string
}

// Tokens lists the kinds of tokens.
var Tokens = sync.OnceValue(func() []Token {
	var list []Token
	for r := range rows(tokensTSV) {
		list = append(list, Token{ID: r.int(0), Name: r[1], Description: r[2]})
	}
	return list
})

// Keyword is a word that the grammar knows.
type Keyword struct {
	Word  string
	Class byte // U unreserved; C not allowed as a function or type name; T allowed only as one; R reserved
	Bare  bool // may be a label without AS
}

// Keywords lists the keywords in the order of their words.
var Keywords = sync.OnceValue(func() []Keyword {
	var list []Keyword
	for r := range rows(keywordsTSV) {
		list = append(list, Keyword{Word: r[0], Class: r.char(1), Bare: r.bool(2)})
	}
	return list
})

// Zones lists the names of time zones, in order.
var Zones = sync.OnceValue(func() []string { return strings.Fields(zonesTSV) })
