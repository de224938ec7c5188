package sql

import "github.com/walle-log/walle/query/pgerror"

// Filter is WHERE column = constant, or WHERE column IN (constant, …).
type Filter struct {
	Column   string
	Values   []string // the texts of the constants
	Location int32
}

// filter reads what follows WHERE, up to the end of the statement.
func (p *Parser) filter() *Filter {
	if p.err != nil {
		return nil
	}
	f := &Filter{Location: p.peek().start - p.base, Column: p.Identifier()}
	if p.maybePunct('=') {
		f.Values = append(f.Values, p.constantText())
	} else {
		p.Expect("in")
		p.punct('(')
		for more := true; more && p.err == nil; more = p.maybePunct(',') {
			f.Values = append(f.Values, p.constantText())
		}
		p.punct(')')
	}
	p.end()
	if p.err != nil {
		at := p.err.Position
		p.err = pgerror.Unsupported("this filter of a consumer").
			WithHint("End the statement with WHERE column = 'a' or WHERE column IN ('a', 'b'), without casts or parameters.")
		p.err.Position = at
	}
	return f
}

func (p *Parser) constantText() string {
	switch {
	case p.peek().kind == tokenString:
		return p.Literal()
	case p.Maybe("true"):
		return "true"
	case p.Maybe("false"):
		return "false"
	}
	return p.Number()
}
