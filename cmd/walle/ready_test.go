package main

import (
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
)

// A load balancer must send no more clients to a node that is drained. A rolling restart may pass it.
func TestDrainedIsNotReady_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 2)
	first := list[0].launch(t, list[0].alone()...)
	list[0].wantServing(first)
	second := list[1].launch(t, "--join", list[0].peer)
	second.until("was ready", func() bool { return get(list[1].http, "/readyz") == "ok\n" })
	conn, err := pgx.Connect(t.Context(), "postgres://walle@"+list[0].sql+"/walle")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), "ALTER NODE n2 DRAIN"); err != nil {
		t.Fatal(err)
	}
	second.until("was drained", func() bool {
		code, body := fetch(list[1].http, "/readyz")
		return code == http.StatusServiceUnavailable && body == "this node is drained\n"
	})
	second.until("caught up", func() bool { return get(list[1].http, "/readyz?caught_up") == "ok\n" })
}

// Without the catalog's majority, only a balancer inside the region may keep a node that serves independent streams.
func TestRegionalReadiness_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 2)
	far := list[0].launch(t, append(list[0].alone(), "--region", "us")...)
	list[0].wantServing(far)
	near := list[1].launch(t, "--join", list[0].peer, "--region", "eu")
	near.until("was ready", func() bool { return get(list[1].http, "/readyz?regional") == "ok\n" })
	conn, err := pgx.Connect(t.Context(), "postgres://walle@"+list[1].sql+"/walle")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	near.until("created the stream", func() bool {
		const options = " WITH (regions = '{eu}', replicas = 1, independent = true)"
		_, err := conn.Exec(t.Context(), "CREATE STREAM IF NOT EXISTS s"+options+"; CREATE TABLE IF NOT EXISTS t (a int, b text)"+options)
		return err == nil
	})
	if err := far.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	near.until("lost the catalog", func() bool {
		code, _ := fetch(list[1].http, "/readyz")
		return code == http.StatusServiceUnavailable
	})
	near.until("was ready for its region", func() bool { return get(list[1].http, "/readyz?regional") == "ok\n" })
	if _, err := conn.Exec(t.Context(), "CLAIM STREAM s; INSERT INTO s VALUES ('x')"); err != nil {
		t.Error(err)
	}
	shell{T: t}.want("1 row…", "", "load", "t", inputFile(t, "rows.csv", "a,b\n1,x\n"), "--dsn", "walle@"+list[1].sql)
	shell{T: t}.want("…Entries 1, ids 1 to 1…a integer…b text…", "", "stream", "show", "t", "--dsn", "walle@"+list[1].sql)
}
