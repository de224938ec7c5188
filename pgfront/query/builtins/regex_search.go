package builtins

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// Go's engine of regular expressions cannot be interrupted, and a long text with a large pattern
// takes it minutes. So texts for which it would need more than searchWork steps go to the machine
// below: the same one (Pike's: a set of threads that go over the text together, hence linear), with
// a look at the context now and then. It is slower, and finds the same.

const searchWork = 1 << 22

// find returns the bounds of the first match and its groups, nil if there is none.
func (p *pattern) find(c *Call, text string) ([]int, error) {
	if !p.long(text) {
		return p.FindStringSubmatchIndex(text), nil
	}
	return p.machine(c, text).from(0, p.program().NumCap)
}

func (p *pattern) match(c *Call, text string) (bool, error) {
	if !p.long(text) {
		return p.MatchString(text), nil
	}
	loc, err := p.machine(c, text).from(0, 0)
	return loc != nil, err
}

// each calls visit for the first matches, at most so many, or all with -1. Unlike Go, PostgreSQL
// also finds a match of nothing right behind another one.
func (p *pattern) each(c *Call, text string, most int, visit func(loc []int) error) error {
	if !p.long(text) && (!p.empty || most == 1) {
		for _, loc := range p.FindAllStringSubmatchIndex(text, most) {
			if err := visit(loc); err != nil {
				return err
			}
		}
		return nil
	}
	return p.machine(c, text).each(0, most, visit)
}

// eachFrom is each for the matches from a byte on: it may be that only what is before it keeps
// another from being one.
func (p *pattern) eachFrom(c *Call, text string, from, most int, visit func(loc []int) error) error {
	if from == 0 {
		return p.each(c, text, most, visit)
	}
	return p.machine(c, text).each(from, most, visit)
}

func (m *regexMachine) each(pos, most int, visit func(loc []int) error) error {
	for ; pos <= len(m.text) && most != 0; most-- {
		loc, err := m.from(pos, m.prog.NumCap)
		if loc == nil || err != nil {
			return err
		}
		if err := visit(loc); err != nil {
			return err
		}
		if pos = loc[1]; loc[0] == pos {
			_, width := utf8.DecodeRuneInString(m.text[pos:])
			pos += max(width, 1)
		}
	}
	return nil
}

// long says whether text is one for the machine.
func (p *pattern) long(text string) bool {
	return len(text) >= 512 && len(text)*len(p.program().Inst) > searchWork
}

func (p *pattern) program() *syntax.Prog {
	if p.prog == nil {
		tree, _ := syntax.Parse(p.String(), syntax.Perl) // which has parsed it before
		p.prog, _ = syntax.Compile(tree.Simplify())
	}
	return p.prog
}

func (p *pattern) machine(c *Call, text string) *regexMachine {
	prefix, _ := p.LiteralPrefix()
	prog := p.program()
	return &regexMachine{statement: c.Statement, prog: prog, longest: !p.lazy, prefix: prefix, text: text,
		now: newThreads(len(prog.Inst)), next: newThreads(len(prog.Inst))}
}

// regexMachine searches one text. A thread is a place in the program and the groups it has seen.
type regexMachine struct {
	statement *Statement
	prog      *syntax.Prog
	longest   bool
	prefix    string // with which every match begins
	text      string
	now, next *threads
	groups    int // numbers that a thread keeps
	found     []int
	matched   bool
	work      int // steps since the last look at the context
}

// threads is a set of places in the order of their priority.
type threads struct {
	index  []int // of a place in list, valid if that has it there
	list   []int
	groups [][]int // parallel to list; what lies behind it is used again
}

func newThreads(places int) *threads { return &threads{index: make([]int, places)} }

func (t *threads) has(place int) bool {
	i := t.index[place]
	return i < len(t.list) && t.list[i] == place
}

func (t *threads) add(place int, groups []int) {
	i := len(t.list)
	t.index[place], t.list = i, append(t.list, place)
	if i == len(t.groups) {
		t.groups = append(t.groups, nil)
	}
	t.groups[i] = append(t.groups[i][:0], groups...)
}

// from finds the first match at pos or behind it. Without groups it only says whether there is one.
func (m *regexMachine) from(pos, groups int) ([]int, error) {
	m.groups, m.matched, m.found = groups, false, make([]int, groups)
	m.now.list = m.now.list[:0]
	start := slices.Repeat([]int{-1}, groups)
	before := rune(-1)
	if pos > 0 {
		before, _ = utf8.DecodeLastRuneInString(m.text[:pos])
	}
	for {
		if len(m.now.list) == 0 {
			if m.matched {
				break
			}
			skip := strings.Index(m.text[pos:], m.prefix)
			if skip < 0 {
				break
			}
			if skip > 0 {
				pos += skip
				before, _ = utf8.DecodeLastRuneInString(m.text[:pos])
			}
		}
		r, width := rune(-1), 0
		if pos < len(m.text) {
			r, width = utf8.DecodeRuneInString(m.text[pos:])
		}
		if !m.matched {
			if groups > 0 {
				start[0] = pos
			}
			m.follow(m.now, m.prog.Start, pos, start, syntax.EmptyOpContext(before, r))
		}
		after := rune(-1)
		if pos+width < len(m.text) {
			after, _ = utf8.DecodeRuneInString(m.text[pos+width:])
		}
		m.step(pos, width, r, syntax.EmptyOpContext(r, after))
		if width == 0 || m.matched && groups == 0 {
			break
		}
		m.work += len(m.next.list) + 1
		if m.work > 1<<16 {
			m.work = 0
			if err := m.statement.Interrupted(); err != nil {
				return nil, err
			}
		}
		before, pos = r, pos+width
		m.now, m.next = m.next, m.now
	}
	if !m.matched {
		return nil, nil
	}
	return m.found, nil
}

// step moves all threads over r, into next.
func (m *regexMachine) step(pos, width int, r rune, empty syntax.EmptyOp) {
	m.next.list = m.next.list[:0]
	for i, place := range m.now.list {
		groups := m.now.groups[i]
		if m.longest && m.matched && m.groups > 0 && m.found[0] < groups[0] {
			continue
		}
		inst := &m.prog.Inst[place]
		if inst.Op != syntax.InstMatch {
			if width > 0 && inst.MatchRune(r) {
				m.follow(m.next, int(inst.Out), pos+width, groups, empty)
			}
			continue
		}
		if m.groups > 0 && (!m.longest || !m.matched || m.found[1] < pos) {
			copy(m.found, groups)
			m.found[1] = pos
		}
		m.matched = true
		if !m.longest {
			return // those behind have a lower priority
		}
	}
}

// follow adds the places that are reached from place without a letter.
func (m *regexMachine) follow(to *threads, place, pos int, groups []int, empty syntax.EmptyOp) {
	if to.has(place) {
		return
	}
	inst := &m.prog.Inst[place]
	to.add(place, groups)
	switch inst.Op {
	case syntax.InstAlt, syntax.InstAltMatch:
		m.follow(to, int(inst.Out), pos, groups, empty)
		m.follow(to, int(inst.Arg), pos, groups, empty)
	case syntax.InstEmptyWidth:
		if syntax.EmptyOp(inst.Arg)&^empty == 0 {
			m.follow(to, int(inst.Out), pos, groups, empty)
		}
	case syntax.InstNop:
		m.follow(to, int(inst.Out), pos, groups, empty)
	case syntax.InstCapture:
		if n := int(inst.Arg); n < len(groups) {
			old := groups[n]
			groups[n] = pos
			m.follow(to, int(inst.Out), pos, groups, empty)
			groups[n] = old
			return
		}
		m.follow(to, int(inst.Out), pos, groups, empty)
	}
}
