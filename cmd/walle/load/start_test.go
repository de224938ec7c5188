package load

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
)

// TestStart stops a load of the file log after one line, and checks what other command lines make of its mark.
func TestStart(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"log": "new\n", "log.1": "a\nb\n", "other": "c\n"} {
		writeFile(t, name, text)
	}
	stream := claim{Stream: appender.Stream{Name: "s", ID: 7, Created: created, Term: 1}}
	renamed, another := stream, stream
	renamed.Name, another.Name, another.ID = "t", "u", 8
	m := start{inputs: inputsOf(t, "log")}.newMark(stream, 0)
	m.Lines, m.Digest = 1, newDigest().with([][]byte{[]byte("a")}).sum()
	if err := markFile("log.load").write(m); err != nil {
		t.Fatal(err)
	}
	m = start{inputs: inputsOf(t, writeFile(t, "loaded", "d\n"))}.newMark(stream, 0)
	m.Lines, m.Ended = 1, true
	if err := markFile("loaded.load").write(m); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		o     options
		files string
		c     claim
		want  string
	}{
		{options{}, "log.load log", stream, "after line 1"},
		{options{}, "log", renamed, "after line 1"},
		{options{resume: "log.load"}, "log.1", stream, "after line 1"},
		{options{restart: true}, "log", stream, "after line 0"},
		{options{}, "other", stream, "after line 0"},
		{options{}, "log.1", another, "after line 0"},
		{options{}, "log.1 log", stream, "--resume log.load continues that load"},
		{options{}, "other log", stream, "an earlier load of some of these files"},
		{options{}, "log other", stream, "after line 1"},
		{options{}, "log loaded", stream, "Leave that file out"},
		{options{restart: true}, "log loaded", stream, "after line 0"},
		{options{}, "log", another, "belongs to another load"},
		{options{resume: "other", restart: true}, "log", stream, "other is not the progress of a load"},
	} {
		s, err := c.o.start(t.Context(), strings.Fields(c.files))
		if err != nil {
			t.Fatal(err)
		}
		s.streamID = c.c.ID
		s.feed = startFeed(9, func(yield func([]byte) bool) error { return new(reader).read(s.inputs, yield) })
		m, err := s.mark(t.Context(), c.c)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("after line ", m.Lines)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v %s into %s: %s, want %s", c.o, c.files, c.c.Name, got, c.want)
		}
	}
}

// The run after a kill must not append what the killed run was to pass over.
func TestDeclare(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "log", "a\nb\nc\n")
	declare := func(o options, want string) {
		t.Helper()
		s, err := o.start(t.Context(), []string{"log"})
		if err != nil {
			t.Fatal(err)
		}
		got := "silence"
		if err := s.declare("s"); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%+v says %s, want %s", o, got, want)
		}
	}
	declare(options{fromLine: 2}, "silence")
	declare(options{}, "--from-line 2 continues")
	declare(options{fromLine: 3}, "silence")
	declare(options{}, "--from-line 3 continues")
}

// A run must continue a load that has ended, unless its input is another one or the user asks for the lines again.
func TestStartAfterEnd(t *testing.T) {
	t.Chdir(t.TempDir())
	stream := claim{Stream: appender.Stream{Name: "s", ID: 7, Created: created, Term: 1}}
	recreated := stream
	recreated.ID = 8
	begin := func(o options, file string, c claim) (start, *mark, error) {
		s, err := o.start(t.Context(), []string{file})
		if err != nil {
			t.Fatal(err)
		}
		s.streamID = c.ID
		s.feed = startFeed(9, func(yield func([]byte) bool) error { return new(reader).read(s.inputs, yield) })
		m, err := s.mark(t.Context(), c)
		return s, m, err
	}
	for _, c := range []claim{stream, {Stream: appender.Stream{Name: "other", ID: 9, Created: created, Term: 1}}} {
		s, m, err := begin(options{fromLine: 2}, writeFile(t, "log", "name\na\nb\n"), c)
		if err != nil {
			t.Fatal(err)
		}
		head := newDigest().with([][]byte{[]byte("name"), []byte("a")})
		m.Ended, m.Lines, m.Head, m.Digest = true, 3, head.sum(), head.with([][]byte{[]byte("b")}).sum()
		if err := s.end(m); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		o          options
		file, text string
		c          claim
		want       string
	}{
		{options{}, "log", "name\na\nb\nc\n", stream, "after line 3"},
		{options{fromLine: 2}, "log", "name\na\nb\n", stream, "after line 3"},
		{options{fromLine: 3}, "log", "name\na\nb\n", stream, "--restart --from-line 3 appends them again"},
		{options{fromLine: 3, restart: true}, "log", "name\na\nb\n", stream, "after line 2"},
		{options{fromLine: 5}, "log", "name\na\nb\nc\nd\n", stream, "after line 4"},
		{options{restart: true}, "log", "name\na\nb\n", stream, "after line 0"},
		{options{}, "log", "name\na\nb\n", recreated, "after line 0"},
		{options{fromLine: 2}, "log", "name\nnew\n", stream, "after line 1"},
		{options{}, "log", "", stream, "after line 0"},
		{options{}, "log.1", "name\na\nb\nc\n", stream, "--resume log.load continues"},
		{options{}, "next", "name\nnew\n", stream, "after line 0"},
	} {
		_, m, err := begin(c.o, writeFile(t, c.file, c.text), c.c)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("after line ", m.Lines)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s with %q, from line %d: %s, want %s", c.file, c.text, c.o.fromLine, got, c.want)
		}
	}
}

// No hint may append a batch that got no answer without saying that it may come twice.
func TestHintsAboutPendingBatch(t *testing.T) {
	cmd := Command()
	cmd.SetContext(t.Context())
	l := &loader{saved: true, reconciled: true,
		mark: &mark{Stream: "s", Lines: 2, Pending: &pending{run: run{Line: 3, Lines: 5}}}}
	for _, err := range []error{l.explain(errLost, cmd, start{}), l.errUndecidable(1, 2, "a recovery")} {
		if !strings.Contains(err.Error(), "perhaps a second time; --from-line 8 leaves them out") {
			t.Error(err)
		}
	}
}

// Rows that were made for one stream must not go to another, whose columns may be in another order.
func TestNameMovesBeforeClaim(t *testing.T) {
	for _, s := range []start{{streamID: 7}, {streamID: 7, fromLine: 1}} {
		_, err := s.mark(t.Context(), claim{Stream: appender.Stream{Name: "s", ID: 8, Created: created, Term: 1}})
		if !strings.Contains(fmt.Sprint(err), "has passed to another stream") {
			t.Errorf("%+v: %v", s, err)
		}
	}
}

// Release 0.2 may have appended many lines while its mark still counts none.
func TestLegacyMarkOfRenamedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "log.load", `{"inputs":["/log"],"stream":"s","created_at":"2026-01-02T03:04:05.000006Z","lines":0}`)
	s := start{inputs: inputsOf(t, writeFile(t, "log.1", "a\n")), file: "log.1.load", streamID: 7}
	_, err := s.mark(t.Context(), claim{Stream: appender.Stream{Name: "s", ID: 7, Created: created, Term: 2}})
	if !strings.Contains(fmt.Sprint(err), "--resume log.load") {
		t.Error(err)
	}
}

// A pattern finds the files of marks, which are no input. A user's file with such a name is.
func TestWithoutMarks(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"a": markPrefix, "a.load": markPrefix + "[]}", "a.load.lock": "", "a.load.new": "",
		"cpu.load": "0.5\n", "p": markPrefix,
	} {
		writeFile(t, name, text)
	}
	names, _ := filepath.Glob("*")
	if got := withoutMarks(names, "./p"); !slices.Equal(got, []string{"a", "cpu.load"}) {
		t.Errorf("inputs %q", got)
	}
}

// Two runs of one load would each append the lines that the other has appended.
func TestOneRunAtATime(t *testing.T) {
	file := markFile(filepath.Join(t.TempDir(), "f.load"))
	for range 2 {
		unlock, err := file.lock()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.lock(); !strings.Contains(fmt.Sprint(err), "another run") {
			t.Errorf("second run: %v", err)
		}
		unlock()
	}
}

func TestCommandLineToContinue(t *testing.T) {
	cmd := Command()
	args := []string{"--restart", "--dsn", `password='it\'s secret'`, "--", "my stream", "-f"}
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	if got := commandLine(cmd, false); got != "load --dsn 'password=xxxxx' -- 'my stream' -f" {
		t.Error(got)
	}
}
