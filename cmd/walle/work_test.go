package main

import (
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
	s.want("…2 parked …the command was stopped…", "", "consumer", "show", "crew")

	s.want("error: this would deliver all entries again…", "", "consumer", "restart", "crew")
	s.want("restarted consumer crew", "", "consumer", "restart", "crew", "--from", "2", "-y")
	broken := filepath.Join(s.TempDir(), "broken")
	s.work("crew", "--", broken).wantExit(127, "cannot start")
	if err := os.WriteFile(broken, []byte("not a program"), 0o700); err != nil {
		s.Fatal(err)
	}
	s.work("crew", "--", broken).wantExit(126, "cannot start")
	s.want("…Position 1\n…Parked 1\n…", "", "consumer", "show", "crew")

	s.want("dropped consumer crew", "", "consumer", "drop", "crew", "-y")
	s.want("consumer crew does not exist", "", "consumer", "drop", "crew", "--if-exists")
	s.want("error: …does not exist…", "", "consumer", "show", "crew")
	s.want("dropped…", "", "stream", "drop", "chores", "-y")
}
