package postgres

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/failover/roster"
)

// A time must be read with its zone, or not at all.
func TestParseUntil(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for text, valid := range map[string]bool{
		"2026-03-01T12:00:00Z": true, "2026-03-01 13:00:00.000+01": true, "2026-03-01 17:30:00+05:30": true,
		"2026-03-01 12:00:00 UTC": true, "2026-03-01 12:00:00": false, "2026-03-01 12:00:00 EST": false,
		"2026-03-01T12:00:01Z": false, "0001-01-01T00:00:00Z": false, "": false,
	} {
		if got, err := parseUntil(text, noon); (err == nil) != valid || valid && !got.Equal(noon) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

// A period that is misread would trim backups.
func TestPeriod(t *testing.T) {
	for text, want := range map[string]string{"30d": "30d", "48h": "2d", "90m": "1h30m0s", "7": "", "6M": "", "-1h": "", "999999d": ""} {
		var p period
		if err := p.Set(text); (err != nil) != (want == "") || err == nil && p.String() != want {
			t.Errorf("%q: got %v, %v", text, &p, err)
		}
	}
}

// A switch must not stop the primary for a server that cannot take over.
func TestChooseSuccessor(t *testing.T) {
	servers := []roster.Server{
		{Name: "a", Role: roster.Primary}, {Name: "b", Role: roster.Cloning},
		{Name: "c", Role: roster.Standby, Lag: 9}, {Name: "d", Role: roster.Standby, Lag: 1},
	}
	for _, c := range []struct {
		servers  []roster.Server
		to, want string
	}{
		{servers, "", "d"}, {servers, "c", "c"}, {servers, "a", "a"},
		{servers, "b", ""}, {servers, "e", ""}, {servers[:2], "", ""}, {servers[1:], "c", ""},
	} {
		if _, got, err := chooseSuccessor(c.servers, c.to); (err != nil) != (c.want == "") || err == nil && got.Name != c.want {
			t.Errorf("%+v: got %q, %v", c, got.Name, err)
		}
	}
}

// After --, a supervisor must start for a stream that has the name of a subcommand.
func TestStreamNamedLikeSubcommand(t *testing.T) {
	for line, want := range map[string]string{
		"postgres --data d -- backup": "postgres", "postgres --data d -- list": "postgres", "postgres backup backup": "backup",
		"postgres backup --help": "backup", "postgres resolve --data d shop": "resolve", "postgres restore --data d": "restore",
	} {
		root := &cobra.Command{Use: "walle"}
		root.AddCommand(Command())
		if got, _, _ := root.Find(strings.Fields(line)); got.Name() != want {
			t.Errorf("%s: runs %s", line, got.Name())
		}
	}
}
