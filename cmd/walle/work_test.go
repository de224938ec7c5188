package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	servers "github.com/walle-log/walle/internal/launch"
)

func (s shell) work(args ...string) *process {
	return launch(s.T, append([]string{"work", "--dsn", "walle@" + servers.Hosts(s.nodes)}, args...)...)
}

func (p *process) awaitSaid(text string) {
	p.t.Helper()
	p.until("said "+text, func() bool { return strings.Contains(p.out.String(), text) })
}

// A command must get each entry. One that fails must be parked with its error, until it is retried or skipped.
func testWork(s shell) {
	s.want("created…", "", "stream", "create", "chores", "--shared")
	s.want("…", "good\nbad\nbad\n", "append", "chores")
	create := []string{"consumer", "create", "crew", "chores", "--workers", "--max-attempts", "1"}
	s.want("created consumer crew", "", create...)
	s.want("error: …42710…", "", create...)
	launch(s.T, "consumer", "create", "crew", "chores", "--if-not-exists", "--with", "color=red", "--dsn", servers.Hosts(s.nodes)).
		wantExit(exitRefused, "color")
	s.want(`{"consumer":"crew","created":false,"stream":"chores"}`, "", append(create, "--if-not-exists", "--json")...)

	p := s.work("--name", "anna", "crew", "--", "sh", "-c",
		`echo "$WALLE_CONSUMER $WALLE_ENTRY_ID $WALLE_ATTEMPT" >&2; test "$(cat)" = good`)
	p.awaitSaid("entry 3, attempt 1: exit status 1")
	p.terminate()
	s.want("Consumer crew\n…Position 1\n…Parked 2\n…2 parked 1 … anna exit status 1: crew 2 1\n…", "", "consumer", "show", "crew")
	s.want(`{"name":"crew",…"deliveries":[{"consumer":"crew","entry_id":2,…}]}`, "", "consumer", "show", "crew", "--json")
	s.want("error: …either ids or --all…", "", "consumer", "retry", "crew")
	s.want("retried 1 parked entry\nerror: not parked: 1", "", "consumer", "retry", "crew", "1", "2")
	s.want("error: this would give up all…entry 1 of 3; add --yes…", "", "consumer", "skip", "crew", "--all")
	s.want(`{"consumer":"crew","skipped":[3]}`, "", "consumer", "skip", "crew", "--all", "-y", "--json")

	p = s.work("--json", "--grace", "0", "crew", "--", "sh", "-c", "trap 'exit 0' TERM; cat; sleep 600")
	p.awaitSaid(`Z","data":"bad"}`)
	p.terminate()
	s.want("…Position 1\n…In flight 0\n…Parked 0…", "", "consumer", "show", "crew")
	p = s.work("--timeout", "1ms", "crew", "--", "sleep", "600")
	p.awaitSaid("entry 2, attempt 1")
	p.terminate()
	s.want("…2 parked …the command was stopped…", "", "consumer", "show", "crew")

	s.want("error: this would deliver all entries again…", "", "consumer", "restart", "crew")
	s.want("restarted consumer crew", "", "consumer", "restart", "crew", "--from", "2", "-y")
	broken := filepath.Join(s.TempDir(), "broken")
	s.work("crew", "--", broken).wantExit(127, "cannot start")
	if err := os.WriteFile(broken, []byte("not a program"), 0o700); err != nil {
		s.Fatal(err)
	}
	s.work("crew", "--", broken).wantExit(126, "cannot start")
	s.want("…Position 1\n…Parked 0…", "", "consumer", "show", "crew")

	s.want("dropped consumer crew", "", "consumer", "drop", "crew", "-y")
	s.want("consumer crew does not exist", "", "consumer", "drop", "crew", "--if-exists")
	s.want("error: …does not exist…", "", "consumer", "show", "crew")
	s.want("dropped…", "", "stream", "drop", "chores", "-y")
}

// Each control must change what it names, and show in walle consumer show.
func testWorkControls(s shell) {
	s.want("created…", "", "stream", "create", "errands", "--shared", "--columns", "code int, run_at timestamptz")
	create := []string{"consumer", "create", "runner", "errands", "--workers", "--due", "run_at", "--retry-for", "1d", "--where"}
	s.want("error: …42601…", "", append(create, "code = 0; DROP STREAM errands CASCADE")...)
	s.want("created consumer runner", "", append(create, "code IN (0, 65, 75)")...)
	s.want("error: …42710…", "", append(create, "code = 0", "--if-not-exists")...)
	s.want("paused consumer runner", "", "consumer", "pause", "runner")
	s.want("altered consumer runner", "", "consumer", "alter", "runner", "--max-in-flight", "7")
	s.want("…State paused\n…Filter code IN …Due run_at\n…at least 1d…In flight 0 of at most 7\n…", "", "consumer", "show", "runner")
	s.want("resumed consumer runner", "", "consumer", "resume", "runner")
	s.want("…", "", "sql", "-c", "INSERT INTO errands VALUES (0, '2999-01-01'), (1, NULL), (75, NULL), (65, NULL)")

	s.work("--park-on", "0", "runner", "--", "true").wantExit(1, "from 1 to 255")
	s.work("--columns", "cod", "runner", "--", "true").wantExit(1, `no column "cod"`)
	p := s.work("--columns", "code", "--postpone-on", "75", "--postpone-for", "1h", "--park-on", "65", "runner", "--",
		"sh", "-c", "exit $(cat)")
	p.awaitSaid("entry 4, attempt 1: exit status 65")
	p.terminate()
	s.want("…Unfinished 3\n…Scheduled 1, the next at 299…4 parked 1 …3 delayed 0 …", "", "consumer", "show", "runner")
	dsn := "--dsn=walle@" + servers.Hosts(s.nodes)
	launch(s.T, "consumer", "run-now", dsn, "runner", "1").wantExit(1, "append it again without a due time")
	s.want("cancelled 1 waiting entry\nerror: not waiting: 9", "", "consumer", "cancel", "runner", "1", "9", "-y")
	s.want("woke 1 delayed entry", "", "consumer", "run-now", "runner", "--all")
	receipt := s.receipt("runner")
	s.want("postponed 1 received entry", "", "consumer", "postpone", "runner", receipt, "--for", "1ms")
	s.want("parked 0 received entries\nerror: too late for entry 3 (expired)", "", "consumer", "park", "runner", receipt)
	s.want("parked 1 received entry", "", "consumer", "park", "runner", s.receipt("runner"), "--error", "no use")
	s.want("…Unfinished 2\n…3 parked 1 … no use\n…", "", "consumer", "show", "runner")
	s.want("…", "", "sql", "-c", "TRIM STREAM errands TO 5 FORCE")
	launch(s.T, "consumer", "retry", dsn, "runner", "--all").wantExit(0, "SKIP CONSUMER runner TRIMMED")
	s.want("dropped…", "", "stream", "drop", "errands", "-y", "--cascade")
}

func (s shell) receipt(consumer string) string {
	var out bytes.Buffer
	var row struct{ Receipt string }
	err := s.execute(s.Context(), nil, &out, "sql", "--json", "-c", "RECEIVE FROM "+consumer+" WAIT '1min'")
	if err := errors.Join(err, json.Unmarshal(out.Bytes(), &row)); err != nil {
		s.Fatal(err)
	}
	return row.Receipt
}

// A running command's input must keep its form when columns change, also across a restart.
// Without its column, the worker must stop.
func testWorkInput(s shell) {
	sql := func(statement string) { s.want("…", "", "sql", "-c", statement) }
	start := func(name string, flags ...string) *process {
		return s.work(append(flags, "--create-on", "signups", name, "--", "sh", "-c", `echo "<$(cat)>"`)...)
	}
	sql("CREATE STREAM signups (email text) WITH (writers = 'any')")
	sql("INSERT INTO signups VALUES ('anna')")
	single := start("single")
	single.awaitSaid("<anna>")
	sql("ALTER STREAM signups ADD COLUMN language text")
	start("single").wantExit(1, "--columns email for the value, or --columns email,language")
	object := start("object", "--json")
	object.awaitSaid(`Z","email":"anna","language":null}>`)
	sql("ALTER STREAM signups RENAME COLUMN email TO address")
	sql("INSERT INTO signups VALUES ('ben', 'en')")
	single.awaitSaid("<ben>")
	object.awaitSaid(`Z","email":"ben","language":"en"}>`)
	sql("INSERT INTO signups VALUES ('cai', 'de')") // the RECEIVE that got ben may be older than the new column
	single.awaitSaid("<cai>")
	object.awaitSaid(`Z","email":"cai","language":"de"}>`)
	sql("ALTER STREAM signups DROP COLUMN address")
	sql("INSERT INTO signups (language) VALUES ('fr')")
	single.wantExit(1, "--columns email", "was dropped")
	object.awaitSaid(`Z","language":"fr"}>`)
	start("object").wantExit(1, "has lost columns", "--columns language")
	object.terminate()
	s.want("…Position 3\n…In flight 0\nDelayed 0\n…", "", "consumer", "show", "single")
	s.want("dropped…", "", "stream", "drop", "signups", "-y", "--cascade")
}

// testWorkOnTable fails if the command gets a value under the name of another column.
func testWorkOnTable(s shell) {
	sql := func(statement string) { s.want("…", "", "sql", "-c", statement) }
	sql("CREATE TABLE mails (id int PRIMARY KEY, sender text, subject text, body text, recipient text)")
	sql("INSERT INTO mails VALUES (7, 'anna', 'hello', 'text', 'ben')")
	worker := s.work("--create-on", "mails", "--columns", "recipient,id", "mailer", "--", "sh", "-c", `echo "<$(cat)>"`)
	worker.awaitSaid(`<{"recipient":"ben","id":7}>`)
	sql("ALTER TABLE mails ADD sent boolean")
	all := s.work("--create-on", "mails", "archiver", "--", "cat")
	all.awaitSaid(`"id":7,"sender":"anna","subject":"hello","body":"text","recipient":"ben","sent":null}`)
	all.terminate()
	for i, change := range []string{"ADD version int DEFAULT 5", "RENAME recipient TO address", "DROP version"} {
		sql("ALTER TABLE mails " + change)
		for _, id := range []int{10 + i, 20 + i} { // the RECEIVE that gets the first may be older than the change
			sql(fmt.Sprintf("INSERT INTO mails VALUES (%d, 'anna', 'hello', 'text', 'cai')", id))
			worker.awaitSaid(fmt.Sprintf(`<{"recipient":"cai","id":%d}>`, id))
		}
	}
	worker.terminate()
	sql("DROP TABLE mails CASCADE")
}
