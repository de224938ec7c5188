package slt

import (
	"regexp"
	"strings"
)

// expand replaces ${VAR} in a record's SQL and in its expectation.
func (r *runner) expand(run Run) Run {
	run.SQL = r.subst(run.SQL)
	switch e := run.Expect.(type) {
	case Rows:
		lines := make([]string, len(e.Lines))
		for i, line := range e.Lines {
			lines[i] = r.subst(line)
		}
		e.Lines = lines
		run.Expect = e
	case Failure:
		e.Text = r.subst(e.Text)
		if e.Pattern != nil {
			e.Pattern = r.substPattern(e.Pattern)
		}
		run.Expect = e
	}
	return run
}

func (r *runner) subst(s string) string {
	if !strings.Contains(s, "${") {
		return s
	}
	for name, value := range r.vars {
		s = strings.ReplaceAll(s, "${"+name+"}", value)
	}
	return s
}

// substPattern replaces the variables in a pattern by their values, which match literally.
func (r *runner) substPattern(re *regexp.Regexp) *regexp.Regexp {
	text := re.String()
	for name, value := range r.vars {
		text = strings.ReplaceAll(text, "${"+name+"}", regexp.QuoteMeta(value))
	}
	if text == re.String() {
		return re
	}
	return regexp.MustCompile(text) // inserting quoted text keeps a pattern valid
}
