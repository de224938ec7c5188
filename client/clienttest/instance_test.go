//go:build unix

package clienttest

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

func TestMain(m *testing.M) {
	if addr := os.Getenv("SERVICE_ADDR"); addr == "" {
		m.Run()
	} else if err := runService(addr, os.Getenv("SERVICE_URL")); err != nil {
		log.Fatal(err)
	}
}

// runService answers HTTP until it gets SIGTERM. If it has a URL, it first claims the stream jobs.
func runService(addr, url string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if url != "" {
		c, err := client.New(url)
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := c.Campaign(ctx, "jobs", client.Options{Create: true, Lease: 3 * time.Second}); err != nil {
			return err
		}
	}
	fmt.Println("serving on", addr)
	go func() { log.Fatal(http.ListenAndServe(addr, nil)) }()
	<-ctx.Done()
	return nil
}

// startService runs the service with a shell script, in which it is $0, and waits until it answers.
func startService(i *Instance, script, url string) {
	i.t.Helper()
	cmd := exec.Command("/bin/sh", "-c", script, os.Args[0])
	cmd.Env = append(os.Environ(), "SERVICE_ADDR="+i.Addr, "SERVICE_URL="+url)
	i.Start(cmd)
	awaitState(i.t, i.Addr, "answers")
}

const (
	directly = `exec "$0"`
	asChild  = `"$0" & wait`
	silence  = 300 * time.Millisecond // how long a test listens for an answer that must not come
)

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// stateOf returns "answers", "hangs" or "is gone".
func stateOf(addr string) string {
	resp, err := (&http.Client{Timeout: silence}).Get("http://" + addr)
	switch {
	case err == nil:
		resp.Body.Close()
		return "answers"
	case os.IsTimeout(err):
		return "hangs"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "is gone"
	}
	return err.Error()
}

func awaitState(t testing.TB, addr, want string) {
	t.Helper()
	eventually(t, "the service "+want, func() bool { return stateOf(addr) == want })
}

func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func ask(t *testing.T, conn *pgx.Conn, query string) []string {
	t.Helper()
	rows, _ := conn.Query(t.Context(), query)
	values, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return values
}

func expect(t *testing.T, conn *pgx.Conn, query, want string) {
	t.Helper()
	if got := strings.Join(ask(t, conn, query), " "); got != want {
		t.Fatalf("%s: %q, want %q", query, got, want)
	}
}

// TestCutOff fails if data or the end of a connection passes a cut, even by an address from walle.nodes. It also fails if
// a cut closes a connection, loses data, or affects another instance.
func TestCutOff(t *testing.T) {
	cluster := Start(t)
	i, other := cluster.NewInstance(t), connect(t, cluster.NewInstance(t).URL)
	ask(t, other, "CREATE TABLE notes (note text)")
	writer, reader := connect(t, i.URL), connect(t, strings.Replace(i.URL, "disable", "prefer", 1))
	leaving := connect(t, i.URL+"&application_name=leaving")
	var learned []string
	eventually(t, "all nodes have addresses", func() bool {
		learned = ask(t, reader, "SELECT sql_addr FROM walle.nodes WHERE sql_addr <> ''")
		return len(learned) == 3
	})
	answers := make(chan string, 2)
	send := func(conn *pgx.Conn, query string) {
		frontend := conn.PgConn().Frontend()
		frontend.SendQuery(&pgproto3.Query{String: query})
		if err := frontend.Flush(); err != nil {
			t.Fatal(err)
		}
		go func() { answers <- firstValue(frontend) }()
	}
	send(reader, "SELECT note FROM tail('notes', 1) LIMIT 1")

	i.CutOff()
	send(writer, "INSERT INTO notes VALUES ('late') RETURNING note")
	leaving.PgConn().Conn().Close()
	ask(t, other, "INSERT INTO notes VALUES ('early')")
	for _, addr := range learned {
		ctx, cancel := context.WithTimeout(t.Context(), silence)
		_, err := pgconn.Connect(ctx, connString(addr))
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a login at %s during the cut: %v", addr, err)
		}
	}
	if len(answers) > 0 {
		t.Fatalf("an answer during the cut: %s", <-answers)
	}
	const sessions = "SELECT application_name FROM pg_stat_activity WHERE application_name = 'leaving'"
	expect(t, other, "SELECT note FROM notes", "early")
	expect(t, other, sessions, "leaving")

	i.Heal()
	if a, b := <-answers, <-answers; min(a, b) != "early" || max(a, b) != "late" {
		t.Fatalf("the answers after the cut are %q and %q", a, b)
	}
	eventually(t, "the closed session ends", func() bool { return len(ask(t, other, sessions)) == 0 })
	for _, addr := range learned {
		expect(t, connect(t, connString(addr)), "SELECT note FROM notes ORDER BY entry_id", "early late")
	}
}

// firstValue reads the answer to a query, and returns its first value, or the error.
func firstValue(from *pgproto3.Frontend) string {
	for {
		message, err := from.Receive()
		switch m := message.(type) {
		case nil:
			return err.Error()
		case *pgproto3.ErrorResponse:
			return m.Message
		case *pgproto3.DataRow:
			return string(m.Values[0])
		}
	}
}

// TestClaims_Slow fails if Stop keeps the service from releasing its claim, or if Kill lets it.
func TestClaims_Slow(t *testing.T) {
	longtest.Slow(t)
	cluster := Start(t)
	i := cluster.NewInstance(t)
	startService(i, directly, i.URL)
	if err := i.Stop(); err != nil {
		t.Fatal(err)
	}
	startService(i, directly, i.URL)
	i.Kill()
	if _, exited := errors.AsType[*exec.ExitError](i.Wait()); !exited {
		t.Fatalf("after Kill, Wait returns %v", i.Wait())
	}
	startService(i, directly, i.URL)
	expect(t, connect(t, cluster.URL()), "SELECT cause FROM walle.claims WHERE stream = 'jobs' ORDER BY first_term LIMIT 2", "released expired")
}

// TestSignals fails if a fault misses the service, or a service that a script has started.
func TestSignals(t *testing.T) {
	for _, script := range []string{directly, asChild} {
		i := new(Cluster).NewInstance(t)
		startService(i, script, "")
		i.Freeze()
		awaitState(t, i.Addr, "hangs")
		if state := stateOf(i.Addr); state != "hangs" {
			t.Fatalf("%s: the frozen service %s", script, state)
		}
		i.Thaw()
		awaitState(t, i.Addr, "answers")
		i.Kill()
		awaitState(t, i.Addr, "is gone")

		startService(i, script, "")
		i.Freeze()
		if err := i.Stop(); script == directly && err != nil {
			t.Fatal(err)
		}
		awaitState(t, i.Addr, "is gone")
	}
}

// TestBadEndings_Slow fails if a test that ends badly leaves a process behind, or does not show the instance's log.
func TestBadEndings_Slow(t *testing.T) {
	longtest.Slow(t)
	endings := map[string]func(*Instance){ // by the message that they cause
		"the test has failed":       func(i *Instance) { i.t.Fatal("the test has failed") },
		"the test has panicked":     func(*Instance) { panic("the test has panicked") },
		"test timed out":            func(*Instance) { time.Sleep(time.Hour) },
		"the instance still runs":   func(i *Instance) { i.Start(exec.Command("true")) },
		"the instance does not run": func(i *Instance) { i.Kill(); i.Freeze() },
	}
	if end := endings[os.Getenv("ENDING")]; end != nil {
		i := new(Cluster).NewInstance(t)
		startService(i, asChild, "")
		i.Freeze()
		end(i)
		return
	}
	for message := range endings {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5s")
		cmd.Env = append(os.Environ(), "ENDING="+message, "TMPDIR="+t.TempDir())
		out, err := cmd.CombinedOutput()
		served := regexp.MustCompile(`serving on (\S+)`).FindSubmatch(out)
		if err == nil || served == nil || !strings.Contains(string(out), message) {
			t.Fatalf("want %q and the instance's log, got %v:\n%s", message, err, out)
		}
		awaitState(t, string(served[1]), "is gone")
	}
}
