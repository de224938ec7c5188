package pgfront_test

import (
	"bytes"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// lines is a log that several goroutines write.
type lines struct {
	mu    sync.Mutex
	text  bytes.Buffer
	grown chan struct{} // closed by the next line
}

func newLines() *lines { return &lines{grown: make(chan struct{})} }

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.grown)
	l.grown = make(chan struct{})
	return l.text.Write(p)
}

func (l *lines) now() (text string, grown <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String(), l.grown
}

// waitFor returns the log once it has a text.
func (l *lines) waitFor(t *testing.T, text string) string {
	t.Helper()
	late := time.After(10 * time.Second)
	for {
		log, grown := l.now()
		if strings.Contains(log, text) {
			return log
		}
		select {
		case <-grown:
		case <-late:
			t.Fatalf("the log lacks %q:\n%s", text, log)
		}
	}
}

// TestAudit: the trail must have who did what, and what came of it, and no password.
func TestAudit(t *testing.T) {
	t.Parallel()
	log := newLines()
	s, ca := serveTLS(t, func(c *pgfront.Config) {
		c.Audit, c.Logger = true, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelError}))
	})
	conn := s.connectSecurely(ca)
	exec(t, conn, "CREATE STREAM s WITH (lease = '1s')", "CREATE USER anna PASSWORD 'hunter2'", "SELECT 1", "CLAIM STREAM s", "INSERT INTO s VALUES ('x')", "GRANT INSERT ON s TO anna",
		"ALTER ROLE anna WITH PASSWORD $$hunter2$$ VALID UNTIL 'infinity'", "PREPARE t AS TRIM STREAM s BEFORE 1", "EXECUTE t",
		"SET ROLE anna")
	_, err := conn.Exec(t.Context(), "SELECT data FROM s")
	wantError(t, "a statement without the right", err, "42501")
	exec(t, conn, "RESET ROLE")
	exec(t, conn, "CREATE STREAM hidden", "SET ROLE anna")
	_, err = conn.Exec(t.Context(), "SELECT * FROM hidden")
	wantError(t, "a stream that is hidden", err, "42P01")
	for _, refused := range []string{"insert into hidden VALUES ('hunter3')", "PREPARE i AS insert into hidden VALUES ('hunter3')",
		"SELECT 2 FROM hidden WHERE data = 'hunter3'"} {
		_, err = conn.Exec(t.Context(), refused)
		wantError(t, refused, err, "42P01")
	}
	exec(t, conn, "RESET ROLE")
	_, err = conn.Exec(t.Context(), "DROP STREAM none")
	wantError(t, "a stream that does not exist", err, "42P01")
	_, err = conn.Exec(t.Context(), "ALTER USER anna PASSWORD 'hunter2' nonsense")
	wantError(t, "a statement that does not parse", err, "42601")
	other := s.connectSecurely(ca)
	exec(t, other, "CLAIM STREAM s FORCE")
	_, err = conn.Exec(t.Context(), "INSERT INTO s VALUES ('y')")
	wantError(t, "an append after the loss of the claim", err, "WA001")
	_, err = s.dial(s.passwordDSN(ca, "anna", "hunter3"))
	wantError(t, "a wrong password", err, "28P01")
	anna, err := s.dial(s.passwordDSN(ca, "anna", "hunter2"))
	if err != nil {
		t.Fatal(err)
	}
	anna.Close(t.Context())

	got := log.waitFor(t, "msg=fenced")
	for _, want := range []string{
		`msg=login role=app client=127.0.0.1:\d+ pid=\d+ database=walle proof=certificate`,
		`msg=login role=anna .* proof=password`,
		`msg="login refused" role=anna client=127.0.0.1:\d+ database=walle outcome=28P01 .*reason="the password is wrong"`,
		`statement="SELECT \* FROM hidden" as=anna outcome=42P01 .* reason="the stream exists, and the role may not see it"`,
		`msg=statement role=app client=127.0.0.1:\d+ pid=\d+ statement="CREATE STREAM s WITH .*" outcome=ok`,
		`statement="CREATE USER anna PASSWORD '\*+'" outcome=ok`,
		`statement="ALTER ROLE anna WITH PASSWORD '\*+' VALID UNTIL '\*+'" outcome=ok`,
		`statement="GRANT INSERT ON s TO anna" outcome=ok`,
		`statement="insert into hidden VALUES \(\$1.* outcome=42P01`,
		`statement="SELECT data FROM s" as=anna outcome=42501`,
		`statement="CLAIM STREAM s FORCE" outcome=ok`,
		`statement="DROP STREAM none" outcome=42P01`,
		`statement="TRIM STREAM s BEFORE 1" outcome=ok`,
		`msg=claimed role=app client=127.0.0.1:\d+ pid=\d+ stream=s term=2 writer=""`,
		`msg=fenced role=app client=127.0.0.1:\d+ pid=\d+ stream=s term=1`,
	} {
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("the trail lacks %s", want)
		}
	}
	for _, secret := range []string{"hunter", "SCRAM-SHA-256$", "SELECT 1", "INSERT INTO"} {
		if strings.Contains(got, secret) {
			t.Errorf("the trail has %q", secret)
		}
	}
	if t.Failed() {
		t.Log(got)
	}
}

// TestAuditObjects: every way to change an owner or to become a role has a line, which names the command and its
// object however long the statement is.
func TestAuditObjects(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		log := newLines()
		s := serve(t, 1, func(c *pgfront.Config) {
			c.Audit, c.Logger = true, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelError}))
		})
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM ledger", "CREATE STREAM other", "CREATE ROLE team", "PREPARE gone AS DROP STREAM other")
		if _, err := conn.PgConn().Prepare(t.Context(), "nested", "EXECUTE gone", nil); err != nil {
			t.Fatal(err)
		}
		comment := "/*" + strings.Repeat(" ", 5000) + "*/"
		for _, c := range []struct{ text, want string }{
			{"ALTER SCHEMA public OWNER TO team", `outcome=ok command="ALTER SCHEMA" object=public`},
			{"ALTER DATABASE walle OWNER TO team", `outcome=ok command="ALTER DATABASE" object=walle`},
			{"SELECT set_config('role', 'team', false)", `as=team outcome=ok command=SELECT object=team`},
			{"SELECT set_config('ROLE', NULL, false)", `outcome=ok command=SELECT object=none`},
			{"SELECT set_config('role', 'team', false), set_config('role', 'none', false)", `object="team, none"`},
			{"SELECT set_config('role', 'nobody', false)", `outcome=22023 .* object=nobody`},
			{"SET SESSION AUTHORIZATION team", `as=team outcome=ok command=SET object=team`},
			{"RESET SESSION AUTHORIZATION", `outcome=ok command=RESET object=app`},
			{"SELECT set_config('work_mem', '1MB', false)", ``},
			{"GRANT SELECT ON other, ledger TO " + comment + " team", `TO team" outcome=ok command=GRANT object="ledger, other"`},
			{"ALTER NODE n1 CANCEL", `command="ALTER NODE" object=n1`},
			{"EXECUTE nested", `command="DROP STREAM" object=other`},
			{"DROP " + comment + " STREAM ledger", `statement="DROP STREAM ledger" .* command="DROP STREAM" object=ledger`},
		} {
			before, _ := log.now()
			run(conn, c.text)
			after, _ := log.now()
			line := strings.TrimSpace(strings.TrimPrefix(after, before))
			if (line == "") != (c.want == "") || !regexp.MustCompile(c.want+"$").MatchString(line) {
				t.Errorf("%.60s: the trail has %q, want %s", c.text, line, c.want)
			}
		}
	})
}
