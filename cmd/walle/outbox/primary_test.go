package outbox

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/tools/longtest"
)

// TestFormerPrimary_Slow fails if an idle relay stays on a server that only its own session can still write to.
func TestFormerPrimary_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	ports, err := port.Hold(1)
	must(t, err)
	defer ports.Close()
	o.from = strings.Replace(o.from, o.ports.Addr(0), o.ports.Addr(0)+","+ports.Addr(0), 1)
	o.insert(1, 1)
	p := o.start("--create", "--timeout=3s")
	o.has("1")
	o.database.await("SELECT batch FROM outbox_walle", "null")

	successor, err := o.pg.InitStandby(t.Context(), o.name, ports.Addr(0), o.server)
	must(t, err)
	defer successor.Stop()
	must(t, successor.Start(t.Context()))
	_, err = o.pg.Run(t.Context(), "pg_ctl", "promote", "--pgdata", o.name)
	must(t, err)
	former := o.database
	o.database = o.connect(successor.DSN() + "&search_path=" + o.name)
	former.run("ALTER ROLE @ SET default_transaction_read_only = on")
	o.insert(2, 2)
	o.has("1 2")
	p.stop()
}
