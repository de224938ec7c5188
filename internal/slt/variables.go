package slt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// reference matches ${VAR}, but not the start of a string in dollar quotes, such as $${a}$$.
var reference = regexp.MustCompile(`(?:^|[^$])\$\{([A-Za-z_]\w*)\}`)

// checkVariables refuses a step that uses an undefined variable, and notes the variable that the step defines.
// Within a string, a misspelt variable is valid SQL, so a query that expects no rows would pass.
func (p *parser) checkVariables(step Step) error {
	var used, defined []string
	switch step := step.(type) {
	case Run:
		used = []string{step.SQL}
		for _, arg := range step.Args {
			if arg != nil {
				used = append(used, *arg)
			}
		}
	case Stream:
		used = []string{step.Name, step.Options}
	case Connection:
		used = []string{step.Name}
	case Reconnect:
		used = []string{step.Name}
	case Let:
		used, defined = []string{step.SQL}, []string{step.Var}
	}
	for _, match := range reference.FindAllStringSubmatch(strings.Join(used, "\n"), -1) {
		if name := match[1]; !slices.Contains(p.variables, name) {
			return fmt.Errorf("no let or loop defines ${%s} here; for that text itself, write '$' || '{%[1]s}'", name)
		}
	}
	p.variables = append(p.variables, defined...)
	return nil
}

// expand replaces ${VAR} in a record's SQL, parameters and expectation.
func (r *runner) expand(run Run) Run {
	run.SQL = r.subst(run.SQL)
	run.Args = slices.Clone(run.Args)
	for i, arg := range run.Args {
		if arg != nil {
			run.Args[i] = new(r.subst(*arg))
		}
	}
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
