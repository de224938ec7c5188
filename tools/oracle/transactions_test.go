package main

import (
	"errors"
	"os"
	"testing"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
)

// TestTransactions_Slow fails if interleaved transactions get an answer that PostgreSQL could not give.
func TestTransactions_Slow(t *testing.T) {
	program := os.Getenv("WALLE_PROGRAM")
	if program == "" {
		t.Skip("set WALLE_PROGRAM")
	}
	o, err := sqltests.StartOracle(t.Context(), installed.Reference())
	if errors.Is(err, installed.ErrNoServer) {
		installed.Need(t, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer o.Close()
	c := campaign{dsn: o.DSN(), seed: 1, count: 60, only: -1}
	if err := c.transactions(t.Context(), program, t.Output()); err != nil {
		t.Error(err)
	}
}
