package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// neighbour is a load that competes with the leader. It consists of some sessions, each of which repeats a round of
// work.
type neighbour struct {
	name     string
	sessions int
	round    func(context.Context, session) error
	writes   bool
}

var neighbours = []neighbour{
	{name: "reports", sessions: 48,
		round: query("SELECT customer, sum(b.amount) FROM sales a JOIN sales b USING (customer) WHERE b.entry_id <= a.entry_id GROUP BY 1")},
	{name: "sorts", sessions: 8, round: query("SELECT note FROM history ORDER BY note OFFSET 299999")},
	{name: "scans", sessions: 300, round: query("SELECT sum(n) FROM history WHERE note LIKE '%abc%'")},
	{name: "backup", sessions: 1, round: backUp},
	{name: "logins", sessions: 200, round: logIn},
	{name: "copy", sessions: 1, round: copyIn, writes: true},
	{name: "large", sessions: 1, round: appendLarge, writes: true},
}

// target returns the highest acceptable p99 of the leader's appends, in milliseconds. It is higher for a neighbour
// that writes, because such a neighbour shares the leader's journal and links.
func (n neighbour) target(control float64) float64 {
	if n.writes {
		return control + 100
	}
	return max(2*control, 25)
}

// session is one of a neighbour's sessions.
type session struct {
	*pgx.Conn
	cluster *cluster
}

func query(text string) func(context.Context, session) error {
	return func(ctx context.Context, s session) error {
		_, err := s.Exec(ctx, text)
		return err
	}
}

func backUp(ctx context.Context, s session) error {
	dir := filepath.Join(s.cluster.Dir, "backup")
	return errors.Join(s.cluster.walle(ctx, "backup", dir, "--dsn", s.cluster.url(superuser)), os.RemoveAll(dir))
}

func logIn(ctx context.Context, s session) error { return s.cluster.exec(ctx, neighbourRole) }

// lines are 32 MB of rows for COPY.
var lines = sync.OnceValue(func() (text []byte) {
	for range 300_000 {
		text = fmt.Appendln(text, rand.Text(), rand.Text(), rand.Text(), rand.Text())
	}
	return text
})

func copyIn(ctx context.Context, s session) error {
	_, err := s.PgConn().CopyFrom(ctx, bytes.NewReader(lines()), "COPY bulk (data) FROM STDIN")
	return err
}

var largeEntry = sync.OnceValue(func() []byte {
	data := make([]byte, 16<<20)
	rand.Read(data)
	return data
})

func appendLarge(ctx context.Context, s session) error {
	_, err := s.Exec(ctx, "INSERT INTO bulk VALUES ($1)", largeEntry())
	return err
}

// runBeside runs the neighbour while the given function runs. The neighbour gets its own process, so that its
// goroutines do not delay the leader's. That process prints a line when it has connected, and prints its number of
// rounds when its input ends.
func (n neighbour) runBeside(ctx context.Context, c *cluster, do func(context.Context) error) (rounds int, err error) {
	cmd := exec.CommandContext(ctx, os.Args[0], "-walle", c.Program, "-data", c.Dir, "-as-neighbour-of", c.Nodes[0].SQL, n.name)
	cmd.Stderr = os.Stderr
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		return 0, err
	}
	if _, err = fmt.Fscanln(output); err == nil {
		err = do(ctx)
	}
	input.Close()
	_, scanErr := fmt.Fscanln(output, &rounds)
	return rounds, errors.Join(err, scanErr, cmd.Wait())
}

// run is the main function of the neighbour's process (see runBeside).
func (n neighbour) run(ctx context.Context, c *cluster) error {
	sessions, err := n.connect(ctx, c)
	if err != nil {
		return err
	}
	fmt.Println()
	ctx, stop := context.WithCancel(ctx)
	var rounds atomic.Int64
	var running sync.WaitGroup
	failures := make([]error, len(sessions))
	for i, s := range sessions {
		running.Go(func() { failures[i] = n.repeat(ctx, s, &rounds) })
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	stop()
	running.Wait()
	fmt.Println(rounds.Load())
	return cmp.Or(err, cmp.Or(failures...))
}

// repeat runs rounds until ctx ends. A node may refuse the neighbour's work for lack of resources: then it tries again.
func (n neighbour) repeat(ctx context.Context, s session, rounds *atomic.Int64) error {
	for {
		err := n.round(ctx, s)
		refusal, refused := errors.AsType[*pgconn.PgError](err)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			rounds.Add(1)
		case refused && (refusal.Code == "53200" || refusal.Code == "57P03"):
			firstRefusal.Do(func() { fmt.Fprintf(os.Stderr, "%s tries again after %v\n", n.name, err) })
		default:
			return err
		}
	}
}

var firstRefusal sync.Once

func (n neighbour) connect(ctx context.Context, c *cluster) (sessions []session, err error) {
	for range n.sessions {
		conn, err := pgx.Connect(ctx, c.url(neighbourRole))
		if err != nil {
			return nil, err
		}
		sessions = append(sessions, session{conn, c})
	}
	if n.writes {
		_, err = sessions[0].Exec(ctx, "CLAIM STREAM bulk FORCE")
	}
	return sessions, err
}
