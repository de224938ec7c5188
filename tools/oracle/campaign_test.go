package main

import (
	"errors"
	"os"
	"testing"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestTransactions_Slow fails if interleaved transactions get an answer that PostgreSQL could not give.
func TestTransactions_Slow(t *testing.T) {
	longtest.Slow(t)
	c, program := newTestCampaign(t, 60)
	if err := c.transactions(t.Context(), program, t.Output()); err != nil {
		t.Error(err)
	}
}

// TestMigrations_Slow fails if a transaction with DDL leaves another catalog or other rows than in PostgreSQL.
func TestMigrations_Slow(t *testing.T) {
	longtest.Slow(t)
	c, program := newTestCampaign(t, 40)
	if err := c.migrations(t.Context(), program, t.Output()); err != nil {
		t.Error(err)
	}
}

// TestPlans_Slow fails if a nested query has another answer than in PostgreSQL, under any of the planner's settings.
func TestPlans_Slow(t *testing.T) {
	longtest.Slow(t)
	c, program := newTestCampaign(t, 500)
	found, err := c.plans(t.Context(), program, "")
	if err != nil {
		t.Fatal(err)
	}
	if found.unlisted() > 0 || found.agreed < c.count/2 {
		found.print(t.Output(), true, false)
		t.Fail()
	}
}

// TestIndexes_Slow fails if a query has another answer with random indexes than without them.
func TestIndexes_Slow(t *testing.T) {
	longtest.Slow(t)
	c := &campaign{seed: 1, count: 120, only: -1}
	found, err := c.indexes(t.Context(), testedProgram(t))
	if err != nil {
		t.Fatal(err)
	}
	if found.unlisted() > 0 || found.agreed < c.count/2 {
		found.print(t.Output(), true, false)
		t.Fail()
	}
}

// TestLaws_Slow fails if another index, or another order of tables and conditions, makes a query read far more entries.
func TestLaws_Slow(t *testing.T) {
	longtest.Slow(t)
	c := &campaign{seed: 1, count: 60, only: -1}
	if err := c.laws(t.Context(), testedProgram(t), t.Output()); err != nil {
		t.Error(err)
	}
}

// TestDistorted_Slow fails if a statement that is not valid ends a node, cannot be stopped, or gets an internal error.
func TestDistorted_Slow(t *testing.T) {
	longtest.Slow(t)
	c := &campaign{seed: 1, count: 20_000, only: -1, workers: 2}
	if err := c.survive(t.Context(), testedProgram(t), t.Output()); err != nil {
		t.Error(err)
	}
}

func testedProgram(t *testing.T) string {
	program := os.Getenv("WALLE_PROGRAM")
	if program == "" {
		t.Skip("set WALLE_PROGRAM")
	}
	return program
}

func newTestCampaign(t *testing.T, count int) (*campaign, string) {
	program := testedProgram(t)
	o, err := sqltests.StartOracle(t.Context(), installed.Reference())
	if errors.Is(err, installed.ErrNoServer) {
		installed.Need(t, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { o.Close() })
	return &campaign{dsn: o.DSN(), seed: 1, count: count, only: -1, coverage: &coverage{called: map[string]int{}}}, program
}
