package client_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
)

// mixed returns the states of a program that has both Apply and Commands.
func (f *fixture) mixed(partitions int) map[string]client.State {
	states := map[string]client.State{}
	for i := range partitions {
		s := new(text)
		states[f.part(i).stream] = s.named(s.state(), "add")
	}
	return states
}

// TestNewServiceWithManyPartitions fails if a partition that has shared another's poll gets no names.
func TestNewServiceWithManyPartitions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	states := f.mixed(20)
	ps, err := f.client().ReplicatePartitions(f.ctx, f.stream, states, client.Options{Create: true, Lease: long})
	f.ok(err)
	for name := range states {
		f.awaitLead(ps.Replica(name))
		f.call(ps.Replica(name), "add", "a")
	}
}

// TestNamesAfterRepeatedClaim fails if a new service with Apply gets no names, only because its first CLAIM was repeated.
func TestNamesAfterRepeatedClaim(t *testing.T) {
	t.Parallel()
	f := newFixture(t).part(0)
	c, network := f.faultyClient()
	network.breakAt.Store(new("RENEW STREAM"))
	var s text
	r, err := c.Replicate(f.ctx, f.stream, s.named(s.state(), "add"), client.Options{Create: true, Lease: long})
	f.ok(err)
	f.awaitLead(r)
	if term := r.Leader().Term; term < 2 {
		t.Fatalf("the claim has term %d, so it was not repeated", term)
	}
	f.call(r, "add", "a")
}

// TestNoNamesAfterRestore fails if an empty log that an older version has led gets names, because a restore has lost the
// history of its claims.
func TestNoNamesAfterRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old, restored := f.part(0), f.part(1)
	f.ok(old.run(new(text).state(), client.Options{Create: true}).Close())
	conn, err := pgx.Connect(f.ctx, cluster.URL())
	f.ok(err)
	defer conn.Close(f.ctx)
	var backup bytes.Buffer
	_, err = conn.PgConn().CopyTo(f.ctx, &backup,
		fmt.Sprintf("COPY (SELECT * FROM walle.backup($$%s$$)) TO STDOUT (FORMAT binary)", pgx.Identifier{old.stream}.Sanitize()))
	f.ok(err)
	_, err = conn.PgConn().CopyFrom(f.ctx, &backup,
		fmt.Sprintf("COPY walle.restore FROM STDIN (FORMAT binary, stream $$%s$$, service $$%[1]s$$)", restored.stream))
	f.ok(err)
	var s text
	restored.run(s.named(s.state(), "add"), client.Options{})
	restored.wantLog()
}

// TestEmptyPartitionsAgree fails if an added partition gets names while an empty one, which an older version has led, has none.
func TestEmptyPartitionsAgree(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old := f.join("anna", 1, long)
	f.awaitLead(old.replicas[0])
	f.ok(old.Close())
	next, states := f.join("anna", 0, long), f.mixed(2)
	for i := range 2 {
		f.awaitLead(f.part(i).add(next, states[f.part(i).stream]))
		f.part(i).wantLog()
	}
}

// TestOldServiceWithoutInstances fails if an empty partition of a service without names does not lead while the instances'
// stream is unavailable.
func TestOldServiceWithoutInstances(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old := f.join("anna", 1, long)
	f.awaitLead(old.replicas[0])
	f.propose(old.replicas[0], "a")
	f.ok(old.Close())
	f.part(1).exec("CREATE STREAM %s")
	ps, err := f.client().ReplicatePartitions(f.ctx, f.stream, f.mixed(1), client.Options{Lease: long})
	f.ok(err)
	(&fixture{f.TB, f.ctx, f.stream + "_instances"}).exec("DROP STREAM %s")
	f.awaitLead(f.part(1).add(&member{Partitions: ps}, f.mixed(2)[f.part(1).stream]))
	f.part(1).wantLog()
}

// TestInstancesWithoutRetention fails unless an instance warns that their stream grows, and only then.
func TestInstancesWithoutRetention(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	instances := &fixture{f.TB, f.ctx, f.stream + "_instances"}
	for sql, warns := range map[string]bool{"": true, ", retention = '10min'": false} {
		instances.exec("DROP STREAM IF EXISTS %s", "CREATE STREAM %s WITH (writers = 'any'"+sql+")")
		var log strings.Builder
		c := f.client()
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		_, err := c.ReplicatePartitions(f.ctx, f.stream, nil, client.Options{})
		f.ok(err)
		c.Close()
		if strings.Contains(log.String(), "SET (retention = '10min')") != warns {
			t.Errorf("with the options %q, the log is %q", sql, log.String())
		}
	}
}
