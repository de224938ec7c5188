package sql

// Lexeme is a token of a script, for a program that sends the statements one by one.
type Lexeme struct {
	Start, End int  // the token's byte range in the script
	Bare       bool // the token is not in quotes
}

// Split returns the tokens of each statement of a script, without the semicolons. It does not parse them. An
// unterminated quote or comment becomes the last token, and Parse reports the error later.
func Split(script string) (statements [][]Lexeme, err error) {
	s, refusal := scan(script, len(script))
	if refusal != nil {
		return nil, refusal
	}
	for rest := s.tokens; len(rest) > 0; {
		var p piece
		p, rest = s.cut(rest)
		var lexemes []Lexeme
		for _, t := range p.tokens {
			lexemes = append(lexemes, Lexeme{int(t.start), int(t.end), t.kind == tokenWord || t.kind == tokenPunct})
		}
		if lexemes != nil {
			statements = append(statements, lexemes)
		}
	}
	return statements, nil
}
