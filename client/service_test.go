package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
)

func (f *fixture) wantService(stream, want string) {
	f.Helper()
	conn, err := pgx.Connect(f.ctx, cluster.URL())
	f.ok(err)
	defer conn.Close(f.ctx)
	var got string
	f.ok(conn.QueryRow(f.ctx, "SELECT coalesce(service, '') FROM walle.streams WHERE name = $1", stream).Scan(&got))
	if got != want {
		f.Fatalf("stream %q belongs to the service %q, want %q", stream, got, want)
	}
}

// TestLogsAreDeclared fails if a log that the client creates lacks its service, if another stream gets one, or if a replica
// cannot claim, move and trim in a service's stream.
func TestLogsAreDeclared(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna := f.join("anna", 1, long)
	_, err := f.client().Import(f.ctx, f.part(1).stream, writing("old", nil), client.Options{Create: true, Service: "it's"})
	f.ok(err)
	imported := f.part(1).add(anna, new(text).state())
	c, network := f.faultyClient()
	solo, err := c.Replicate(f.ctx, f.part(2).stream, new(text).state(), client.Options{Create: true, Lease: long})
	f.ok(err)
	for i, r := range []*client.Replica{anna.replicas[0], imported, solo} {
		leading := f.awaitLead(r)
		anna.network.cut(false)
		network.cut(false)
		f.propose(r, "a", "b")
		f.ok(r.Snapshot(f.ctx))
		f.ok(leading.Err())
		if first, err := c.Oldest(f.ctx, f.part(i).stream); first < 2 {
			t.Errorf("log %d begins at %d: %v", i, first, err)
		}
		f.wantService(f.part(i).stream, []string{f.stream, "it's", f.part(2).stream}[i])
	}
	f.wantService(f.stream+"_instances", "")
	f.lead(new(text), client.Options{Create: true})
	f.wantService(f.stream, "") // it has existed before
}

// TestCampaignForService fails if a program gets the stream of a service that it has not named, or not that of its own.
func TestCampaignForService(t *testing.T) {
	t.Parallel()
	f := newFixture(t).part(0)
	c, network := f.faultyClient()
	claim, err := c.Campaign(f.ctx, f.stream, client.Options{Create: true, Service: "seats", Lease: long})
	f.ok(err)
	f.wantService(f.stream, "seats")
	network.cut(false)
	f.append(claim, "a", "b")
	f.ok(claim.Trim(f.ctx, 2))
	f.ok(claim.Resign(f.ctx))
	for _, service := range []string{"", "other"} {
		_, err = c.Campaign(f.ctx, f.stream, client.Options{Service: service})
		f.fails(err, nil, `only service "seats"`)
	}

	// The session of the trim has not kept the setting.
	other := f.part(1)
	claim, err = c.Campaign(f.ctx, other.stream, client.Options{Create: true, Lease: long})
	f.ok(err)
	f.append(claim, "a", "b")
	other.exec("ALTER STREAM %s SET (service = 'seats') FORCE")
	f.fails(claim.Trim(f.ctx, 2), nil, `only service "seats"`)

	// Without the option, the connection string counts.
	configured, err := client.New(cluster.URL() + "&walle_client.service=seats")
	f.ok(err)
	defer configured.Close()
	f.ok(f.campaign(configured).Trim(f.ctx, 3))

	err = c.Create(f.ctx, fmt.Sprint(f.stream, " long"), client.StreamOptions{Service: strings.Repeat("x", 129)})
	f.fails(err, nil, "at most 128 bytes")
}

// TestEmptyStreamOfOtherService fails if a mistyped name lets a replica append to another service's empty stream, or if a
// program that names the service is refused.
func TestEmptyStreamOfOtherService(t *testing.T) {
	t.Parallel()
	service := newFixture(t)
	f, state := service.part(0), new(text).version("add")
	f.exec("CREATE STREAM %s WITH (service = 'seats')")
	const hint = `set Options.Service to "seats"`
	_, err := f.follow(state)
	f.fails(err, nil, hint)
	_, err = f.client().Import(f.ctx, f.stream, writing("old", nil), client.Options{Service: "other"})
	f.fails(err, nil, hint)
	partition := f.add(service.join("anna", 0, long), state)
	f.until("the partition stops", func() bool { return partition.Context().Err() != nil })
	f.fails(context.Cause(partition.Context()), nil, hint)
	f.ok(f.run(state, client.Options{ReadOnly: true}).Close())
	f.wantLog()

	configured, err := client.New(cluster.URL() + "&walle_client.service=seats")
	f.ok(err)
	defer configured.Close()
	r, err := configured.Replicate(f.ctx, f.stream, new(text).state(), client.Options{})
	f.ok(err)
	f.ok(r.Close())
	f.ok(f.run(state, client.Options{Service: "seats"}).Close())
	f.call(f.run(state, client.Options{}), "add", "a") // its entries now show that the log is this program's
}
