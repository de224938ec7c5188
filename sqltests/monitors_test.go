package sqltests_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
)

// testActivity has pg_activity, which needs a terminal, draw its first screen.
func testActivity(t *testing.T, c *sqltests.Cluster) {
	installed.Series(t, "3.0", "pg_activity", "--version")
	installed.Program(t, "script")
	ctx, cancel := context.WithTimeout(t.Context(), driverTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "script", "--quiet", "--return", "--command", "stty rows 40 cols 200; TERM=xterm pg_activity "+c.DSN(1), "/dev/null")
	cmd.Stdin = strings.NewReader("q") // ends it
	out, err := cmd.CombinedOutput()
	if err != nil || !regexp.MustCompile(`1.* active`).Match(out) {
		t.Errorf("%v\n%s", err, out)
	}
}

// testExporter has Prometheus' exporter collect everything that it knows of.
func testExporter(t *testing.T, c *sqltests.Cluster) {
	const exporter = "prometheus-postgres-exporter"
	installed.Series(t, "0.11", exporter, "--version")
	addr, _ := freePort(t)
	serve(t, "env", "DATA_SOURCE_NAME="+c.DSN(1), exporter, "--web.listen-address="+addr)
	var metrics []byte
	soon(t, func() error {
		resp, err := http.Get("http://" + addr + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		metrics, err = io.ReadAll(resp.Body)
		return err
	})
	for _, want := range []string{"pg_up 1", "pg_exporter_last_scrape_error 0", `pg_scrape_collector_success{collector="bgwriter"} 1`} {
		if !bytes.Contains(metrics, []byte(want+"\n")) {
			t.Errorf("no %s", want)
		}
	}
}
