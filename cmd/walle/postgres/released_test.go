//go:build linux

package postgres_test

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// A database that release 0.4 runs must be taken over one supervisor at a time, even after a crash, and be handed
// back. Each release must be able to use the other's backups.
func TestReleased_Slow(t *testing.T) {
	longtest.Slow(t)
	if os.Getenv("WALLE_RELEASED") == "" {
		installed.Need(t, errors.New("WALLE_RELEASED does not name the program of release 0.4"))
	}
	d := newDatabase(t)
	program, err := os.ReadFile(os.Getenv("WALLE_RELEASED"))
	d.must(err)
	old := d
	old.program = rig.Path(d.stream + "released")
	syscall.ForkLock.RLock() // a child that inherits the open file would make it "text file busy"
	err = rig.WriteFile(old.program, program)
	syscall.ForkLock.RUnlock()
	d.must(err)

	a := old.primary()
	b := old.standby("b")
	then := a.sql("SELECT clock_timestamp()")
	b.stop()
	b.program = d.program
	b.start().listed(roster.Standby)
	d.declines("older release", "pause")
	d.declines("older release", "backup")
	a.sql("INSERT INTO t VALUES (2)")
	d.does("switch")
	a.listed(roster.Standby)
	d.does("backup")
	d.does("restart")
	b.sql("INSERT INTO t VALUES (3)")
	old.does("switch")

	b.listed(roster.Standby)
	a.crashAhead(0)
	b.is("/primary").sql("INSERT INTO t VALUES (4)")
	a.program = d.program
	a.start().listed(roster.Standby).shows(values, "1,2,3,4")
	d.hasBackups(2)
	d.restores("1", "--until", then)
	old.restores("1,2,3,4", "--superuser=postgres")

	b.stop()
	b.program = old.program
	a.is("/primary").sql("INSERT INTO t VALUES (5)")
	b.start().shows(values, "1,2,3,4,5")
	a.hasAside(0)
	b.hasAside(0)
}
