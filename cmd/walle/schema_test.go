package main

import (
	"log/slog"
	"strings"

	walle "github.com/walle-log/walle/client"
	servers "github.com/walle-log/walle/internal/launch"
)

// A file runs up to its first error, a Go program states the same definitions, and walle schema prints the result.
func testSchema(s shell) {
	const stream = "CREATE OR ALTER STREAM trials (\n    id uuid\n) WITH (retention = '7d');\n"
	const consumer = "CREATE OR ALTER CONSUMER greeter ON trials WITH (hold = true);"
	former := strings.Replace(stream, "7d", "1d", 1)
	s.want("CREATE STREAM", former, "sql", "-f", "-")
	s.want("…CREATE STREAM\n…error: stdin:5: …money2…", stream+"CREATE OR ALTER STREAM trials (\n paid money2);\n"+consumer, "sql", "-f", "-")
	s.want(stream, "", "schema", "trials", "--no-owner")
	s.want(`error: stream "trails" does not exist`, "", "schema", "trails")
	s.want("CREATE ROLE", "", "sql", "-c", "CREATE ROLE onlooker LOGIN")
	launch(s.T, "schema", "--dsn", "onlooker@"+servers.Hosts(s.nodes)).wantExit(exitRefused, "streams that your role may not see")

	s.want("…error: all statements have run, but with 1 warning", former, "sql", "--fail-on-warning", "-f", "-")
	s.want("CREATE STREAM", stream, "sql", "--fail-on-warning", "-f", "-")

	c, err := walle.New("postgres://walle@" + servers.Hosts(s.nodes) + "/walle")
	if err != nil {
		s.Fatal(err)
	}
	defer c.Close()
	var log strings.Builder
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	err = c.Define(s.Context(), former, "-- for the mails\n"+consumer)
	if err != nil || !strings.Contains(log.String(), "ALTER STREAM trials SET") {
		s.Errorf("Define: %v, with the log %q", err, &log)
	}
	for _, other := range []string{"DROP CONSUMER greeter", consumer + " DROP CONSUMER greeter"} {
		if c.Define(s.Context(), other) == nil {
			s.Errorf("Define runs %s", other)
		}
	}
	s.want(stream+consumer, "", "schema", "trials", "--no-owner")
}
