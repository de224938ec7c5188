package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/scripts"
	"github.com/walle-log/walle/cmd/walle/verify"
)

func eachCommand(cmd *cobra.Command, visit func(cmd *cobra.Command, words []string)) {
	visit(cmd, strings.Fields(cmd.CommandPath())[1:])
	for _, sub := range cmd.Commands() {
		eachCommand(sub, visit)
	}
}

// A wrong command line must end every command with the same exit code, and must not show a password in it.
func TestUsageErrors(t *testing.T) {
	const url = "postgres://app:hunter2@127.0.0.1:1/walle"
	eachCommand(rootCommand(), func(cmd *cobra.Command, words []string) {
		want := exitRefused
		if cmd.Name() == "verify" { // 1 means damage there
			want = verify.ExitUnverified
		}
		if cmd.Name() == "test" { // and a failed test there
			want = scripts.ExitNotRun
		}
		mistakes := [][]string{{"--no-such-flag"}, {"-dsn=" + url}, {"--help=" + url}}
		if cmd.Flag("dsn") != nil && cmd.Name() != "sql" {
			mistakes = append(mistakes, []string{url})
		}
		for _, mistake := range mistakes {
			var out strings.Builder
			code := run(append(words, mistake...), &out, &out)
			if code != want || strings.Contains(out.String(), "hunter2") {
				t.Errorf("%s %s: exit code %d, want %d: %s", cmd.CommandPath(), mistake, code, want, &out)
			}
		}
	})
}

// Every command that connects to a cluster must have the same flags for it.
func TestClientFlags(t *testing.T) {
	for _, path := range []string{
		"sql", "load", "backup", "restore", "verify", "bench", "node list", "node drop",
		"stream list", "stream drop", "append", "tail", "leader", "consumer list", "work", "outbox", "test",
	} {
		cmd, _, err := rootCommand().Find(strings.Fields(path))
		if err != nil || cmd.Flag("dsn") == nil || cmd.Flag("certs") == nil {
			t.Errorf("walle %s lacks --dsn or --certs: %v", path, err)
		}
	}
}
