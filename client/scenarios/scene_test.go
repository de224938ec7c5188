package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/sqltests/installed"
)

// patience only ends a wait that hangs. It has to cover the largest scenarios on a machine that is busy with other tests.
const patience = 5 * time.Minute

var languages = []string{"go", "python", "typescript"}

// scene is a test with a cluster, and a stream and a consumer of its own.
type scene struct {
	*testing.T
	url, language string
	packages      string // the directory that .ci/run has installed them in
	stream        string
	network       *network
	second        string // SECOND_FOLLOWER for its adapters
}

func packages(t *testing.T) string {
	dir := os.Getenv("WALLE_PACKAGES")
	if dir == "" {
		installed.Need(t, errors.New("WALLE_PACKAGES is not set: use .ci/run packages scenarios"))
	}
	return dir
}

func newScene(t *testing.T, url, language, name string) *scene {
	s := &scene{T: t, url: url, language: language, packages: packages(t), stream: language + ` "%s' ` + name}
	s.network = s.proxy()
	return s
}

func (s *scene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scene) addresses() []string {
	return regexp.MustCompile(`[\d.]+:\d+`).FindAllString(s.url, -1)
}

// expand puts in the stream for @s, another name for @t, the consumer for @c, and their names as strings for '@s' and '@c'.
func (s *scene) expand(sql string) string {
	name := func(suffix string) string { return pgx.Identifier{s.stream + suffix}.Sanitize() }
	return strings.NewReplacer("'@s'", "$$"+s.stream+"$$", "'@c'", "$$"+s.stream+" c$$",
		"@s", name(""), "@t", name(" t"), "@c", name(" c")).Replace(sql)
}

// try runs statements in a new session, and returns the values of the last, separated by spaces.
func (s *scene) try(statements ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	conn, err := pgconn.Connect(ctx, s.url+"&read_consistency=linearizable")
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	var result *pgconn.Result
	for _, sql := range statements {
		if result = conn.ExecParams(ctx, s.expand(sql), nil, nil, nil, nil).Read(); result.Err != nil {
			return "", fmt.Errorf("%s: %w", sql, result.Err)
		}
	}
	var values []string
	for _, row := range result.Rows {
		for _, value := range row {
			values = append(values, string(value))
		}
	}
	return strings.Join(values, " "), nil
}

func (s *scene) sql(statements ...string) string {
	s.Helper()
	values, err := s.try(statements...)
	s.must(err)
	return values
}

func (s *scene) until(check func() error) {
	s.Helper()
	deadline, tick := time.Now().Add(patience), time.Tick(100*time.Millisecond)
	for err := check(); err != nil; err = check() {
		if (<-tick).After(deadline) {
			s.Fatal(err)
		}
	}
}

// await waits until a query has a result.
func (s *scene) await(query, want string) {
	s.Helper()
	s.until(func() error {
		if got, err := s.try(query); err != nil || got != want {
			return fmt.Errorf("%s: got %q, want %q; error %v", query, got, want, err)
		}
		return nil
	})
}

// command runs a program that finds the installed packages, and the cluster through libpq's variables.
func (s *scene) command(program string, args ...string) *exec.Cmd {
	var hosts, ports []string
	for _, address := range s.addresses() {
		host, port, _ := strings.Cut(address, ":")
		hosts, ports = append(hosts, host), append(ports, port)
	}
	cmd := exec.Command(program, args...)
	cmd.Dir = s.packages
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(s.packages, "python"), "SECOND_FOLLOWER="+s.second,
		"PGUSER=walle", "PGHOST="+strings.Join(hosts, ","), "PGPORT="+strings.Join(ports, ","))
	return cmd
}

// script runs a program in the scene's language.
func (s *scene) script(name string, args ...string) *program {
	argv := append(map[string][]string{
		"go":         {os.Args[0]},
		"python":     {filepath.Join(s.packages, "python3"), name + ".py"},
		"typescript": {"node", "dist/" + name + ".js"},
	}[s.language], args...)
	return s.launch(s.command(argv[0], argv[1:]...))
}

// start runs the adapter.
func (s *scene) start(verb string, args ...string) *program {
	name := s.stream
	if verb == "work" || verb == "consume" || verb == "queue" {
		name += " c"
	}
	return s.script("adapter", append([]string{s.network.url, verb, name}, args...)...)
}

type program struct {
	*launch.Process
	s     *scene
	input io.Writer
	log   string
	seen  int // bytes of the log that expect has passed
}

func (s *scene) launch(cmd *exec.Cmd) *program {
	p := &program{s: s, log: filepath.Join(s.TempDir(), "log")}
	var err error
	p.input, err = cmd.StdinPipe()
	s.must(err)
	p.Process, err = launch.Start(cmd, p.log)
	s.must(err)
	s.Cleanup(func() {
		p.Kill()
		if s.Failed() {
			s.Logf("%q:\n%s", cmd.Args, launch.Tail(p.log))
		}
	})
	return p
}

func (p *program) output() string {
	text, err := os.ReadFile(p.log)
	p.s.must(err)
	return string(text)
}

// expect waits for a further line that begins with these words, and returns its other words.
func (p *program) expect(words string) (rest []string) {
	p.s.Helper()
	line := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(words) + `\b(.*)\n`)
	p.s.until(func() error {
		text := p.output()[p.seen:]
		at := line.FindStringSubmatchIndex(text)
		if at == nil {
			return fmt.Errorf("the program has not said %q", words)
		}
		rest, p.seen = strings.Fields(text[at[2]:at[3]]), p.seen+at[1]
		return nil
	})
	return rest
}

func (p *program) send(line string) {
	_, err := fmt.Fprintln(p.input, line)
	p.s.must(err)
}

func (p *program) ask(line, answer string) {
	p.s.Helper()
	p.send(line)
	p.expect(answer)
}

// said fails unless so many lines begin with these words.
func (p *program) said(words string, want int) {
	p.s.Helper()
	if got := strings.Count("\n"+p.output(), "\n"+words); got != want {
		p.s.Fatalf("the program has said %q %d times, want %d", words, got, want)
	}
}

func (p *program) exits(want int) {
	p.s.Helper()
	select {
	case <-p.Done():
	case <-time.After(patience):
		p.s.Fatal("the program does not end")
	}
	if got := p.ExitCode(); got != want {
		p.s.Fatalf("exit code %d, want %d", got, want)
	}
}

func (p *program) stop() {
	p.s.Helper()
	p.s.must(p.Signal(syscall.SIGTERM))
	p.exits(0)
	p.expect("stopped")
}
