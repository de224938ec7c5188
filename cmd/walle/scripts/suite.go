package scripts

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/exit"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/slt"
)

// A verdict is what became of one script.
type verdict struct {
	label   string // begins the script's line
	summary string // follows the number of such scripts in the last line
	code    int
}

var (
	passed    = verdict{"ok", "passed", 0}
	rewritten = verdict{"rewrote", "rewritten", 0}
	failed    = verdict{"FAIL", "failed", ExitFailed}
	broken    = verdict{"ERROR", "could not be run", ExitNotRun}
)

// A suite runs scripts one after the other.
type suite struct {
	site    site
	timeout time.Duration
	rewrite bool
	out     io.Writer
}

// run prints only between scripts. So if a closed pipe ends the program, it leaves no cluster behind.
func (s *suite) run(ctx context.Context, files []file) error {
	fmt.Fprintf(s.out, "Running %s %s.\n", plural.Count(len(files), "script", "scripts"), s.site)
	counts := map[verdict]int{}
	for _, f := range files {
		report, err := s.runFile(ctx, f)
		for _, p := range report.Problems { // after an interrupt, they say where it came, and what is left behind
			fmt.Fprintln(s.out, quote.Lines(p.String()))
		}
		if ctx.Err() != nil {
			return notRun(interrupt.Err)
		}
		v, detail := broken, fmt.Sprint(err)
		if err == nil {
			v, detail = s.conclude(f, report)
		}
		counts[v]++
		fmt.Fprintf(s.out, "%-7s %s\n", v.label, quote.Lines(f.Name+": "+detail))
	}
	return s.sumUp(counts)
}

func (s *suite) runFile(ctx context.Context, f file) (slt.Report, error) {
	target, cleanUp, err := s.site.open(ctx, f.Script)
	if err != nil {
		return slt.Report{}, err
	}
	// Later records rely on the earlier ones. If CREATE STREAM fails because a real stream has that name, the script
	// must not go on to fill and drop that stream.
	target.StopsAt = func(kind slt.Kind) bool { return !s.rewrite || kind != slt.Outdated }
	target.Timeout = s.timeout
	report := slt.RunScript(ctx, target, f.Script)
	return report, cleanUp()
}

// conclude judges a script by its report. It rewrites the file if the user wants that, and it settles all problems.
func (s *suite) conclude(f file, report slt.Report) (_ verdict, detail string) {
	has := func(kind slt.Kind) bool {
		return slices.ContainsFunc(report.Problems, func(p slt.Problem) bool { return p.Kind == kind })
	}
	detail = plural.Count(report.Checked, "record", "records") + " checked"
	if report.Skipped > 0 {
		detail += fmt.Sprintf(", %d skipped", report.Skipped)
	}
	switch {
	case has(slt.Broken):
		return broken, detail
	case has(slt.Failed) && s.rewrite:
		return failed, detail + "; the file is unchanged, because the last record must be corrected by hand"
	case has(slt.Failed), has(slt.Outdated) && !s.rewrite:
		return failed, detail
	case report.Checked == 0:
		return broken, "the script checks nothing: halt, skipif or onlyif leave out all its statements and queries"
	case len(report.Problems) == 0:
		return passed, detail
	}
	if err := f.rewrite(report.Problems); err != nil {
		return broken, "not rewritten: " + err.Error()
	}
	return rewritten, fmt.Sprintf("%s, %d changed", detail, len(report.Problems))
}

// sumUp prints the last line, and returns the highest exit code as an error.
func (s *suite) sumUp(counts map[verdict]int) error {
	var parts []string
	code := 0
	for _, v := range []verdict{passed, rewritten, failed, broken} {
		if counts[v] > 0 {
			parts, code = append(parts, fmt.Sprint(counts[v], " ", v.summary)), max(code, v.code)
		}
	}
	fmt.Fprintln(s.out, strings.Join(parts, ", "))
	if code != 0 {
		return &exit.Error{Code: code}
	}
	return nil
}
