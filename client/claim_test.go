package client_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// TestHandOver fails where two programs lead at once, or the next one has to wait for the lease of one that has resigned.
func TestHandOver(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna := f.campaign(f.client())
	_, err := f.client().Campaign(f.ctx, f.stream, client.Options{NoWait: true})
	f.fails(err, client.ErrNotLeader, "anna")

	next, c := make(chan *client.Claim), f.client()
	go func() {
		ben, _ := c.Campaign(f.ctx, f.stream, client.Options{Lease: long})
		next <- ben
	}()
	pending := anna.Send(f.ctx, []byte("in flight"), nil)
	f.ok(anna.Resign(f.ctx))
	_, err = pending.Wait(f.ctx)
	f.ok(err)
	ben := <-next
	if ben == nil || anna.Valid() || !ben.Valid() || ben.Term() <= anna.Term() || ben.Tail() != 2 {
		t.Fatalf("anna is valid: %v; ben: %+v", anna.Valid(), ben)
	}
	_, err = anna.Append(f.ctx, []byte("late"))
	f.fails(err, client.ErrNotLeader, "resigned")

	c.Close()
	f.fails(context.Cause(ben.Context()), client.ErrNotLeader, "")
	f.campaign(f.client())
	f.wantLog("in flight", "")
	_, err = c.Campaign(f.ctx, f.stream, client.Options{})
	f.fails(err, client.ErrClosed, "")
}

// TestResignWithEndedContext fails where a program that was interrupted makes the next leader wait for its lease.
func TestResignWithEndedContext(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, network := f.faultyClient()
	claim := f.campaign(c)
	ended, cancel := context.WithCancel(f.ctx)
	cancel()
	network.cut(true)
	f.fails(claim.Resign(ended), context.Canceled, "")
	network.cut(false)
	c.Close()
	f.ok(claim.Resign(ended))
	_, err := f.client().Campaign(f.ctx, f.stream, client.Options{NoWait: true})
	f.ok(err)
}

// TestRefusedAttempts fails where a claim that has moved is deposed by its own first attempt, which the network has
// delayed, or by another role that has its token.
func TestRefusedAttempts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	role := fmt.Sprint("role", streams.Add(1))
	f.exec("CREATE ROLE "+role, "GRANT INSERT, SELECT ON %s TO "+role)
	c, network := f.faultyClient()
	claim := f.campaign(c)
	network.cut(false)
	f.append(claim, "one")
	for _, c := range []struct {
		role    string
		attempt int
		text    string
	}{{"NONE", 1, "is stale"}, {role, 1000, "another role holds"}} {
		conn, err := pgx.Connect(f.ctx, cluster.URL())
		f.ok(err)
		defer conn.Close(f.ctx)
		_, err = conn.Exec(f.ctx, "SET ROLE "+c.role)
		f.ok(err)
		_, err = conn.Exec(f.ctx, fmt.Sprintf("CLAIM STREAM %s NOWAIT WITH (token = '%s', attempt = %d)",
			pgx.Identifier{f.stream}.Sanitize(), claim.Token(), c.attempt))
		f.fails(err, nil, c.text)
	}
	f.append(claim, "two")
	f.wantLog("one", "two")
}

// TestBadCampaign fails where input that can never work makes Campaign wait.
func TestBadCampaign(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, network := f.faultyClient()
	for stream, text := range map[string]string{"": "not a valid name", "a\x00b": "not a valid name", "missing": "42P01"} {
		_, err := c.Campaign(f.ctx, stream, client.Options{})
		f.fails(err, nil, text)
	}
	_, err := c.Campaign(f.ctx, f.stream, client.Options{Lease: 3})
	f.fails(err, nil, "22023")

	other, err := client.New(cluster.URL() + "&dbname=missing")
	f.ok(err)
	defer other.Close()
	_, err = other.Campaign(f.ctx, f.stream, client.Options{})
	f.fails(err, nil, "3D000")

	network.cut(true)
	_, err = c.Campaign(f.ctx, f.stream, client.Options{NoWait: true})
	f.fails(err, nil, "the network is down")
}

// TestBadAppend fails where a refused Append ends the claim, or a refused Send leaves a gap before later ones.
func TestBadAppend(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	claim := f.campaign(f.client())
	huge := make([]byte, 16<<20+1)
	_, err := claim.Append(f.ctx, huge)
	f.fails(err, nil, "exceeds the limit")
	_, err = claim.Append(f.ctx)
	f.fails(err, nil, "at least one entry")
	ended, cancel := context.WithCancel(f.ctx)
	cancel()
	_, err = claim.Append(ended, []byte("cancelled"))
	f.fails(err, context.Canceled, "")
	f.append(claim, "one")

	claim.Send(f.ctx, huge)
	_, err = claim.Send(f.ctx, []byte("three")).Wait(f.ctx)
	f.fails(err, client.ErrNotLeader, "exceeds the limit")
	f.wantLog("one")
}

// TestLostAnswers fails where an append whose answer was lost is missing or repeated after the claim has moved.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, network := f.faultyClient()
	claim, next := f.campaign(c), pull(f, f.client().Follow(f.ctx, f.stream, client.Position{}))
	network.deafen()
	committed := claim.Send(f.ctx, []byte("same"), []byte("same"))
	_, err := next()
	f.ok(err)
	network.cut(true)
	unsent := claim.Send(f.ctx, []byte("same"))
	network.cut(false)

	first, err := committed.Wait(f.ctx)
	f.ok(err)
	second, err := unsent.Wait(f.ctx)
	f.ok(err)
	if first.Entry != 2 || second.Entry != 3 || second.Term <= first.Term || !claim.Valid() {
		t.Fatalf("positions %v and %v in a claim of term %d", first, second, claim.Term())
	}
	f.wantLog("same", "same", "same")
}

// TestExpiry fails where a leader that is cut off still leads when the next one does, or misreports its appends.
func TestExpiry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for range 20 { // on a slow machine the lease may expire before the append is sent
		c, network := f.faultyClient()
		anna, err := c.Campaign(f.ctx, f.stream, client.Options{Lease: time.Second})
		f.ok(err)
		network.deafen()
		pending := anna.Send(f.ctx, []byte("in doubt"))
		ben := f.campaign(f.client())
		if anna.Valid() {
			t.Fatal("two leaders")
		}
		<-anna.Context().Done()
		f.fails(context.Cause(anna.Context()), client.ErrNotLeader, "expired")
		_, err = anna.Append(f.ctx, []byte("late"))
		f.fails(err, client.ErrNotLeader, "")
		if _, err := pending.Wait(f.ctx); ben.Tail() > 0 {
			f.fails(err, client.ErrUnknown, "")
			if errors.Is(err, client.ErrNotLeader) {
				t.Fatalf("the error has two outcomes: %v", err)
			}
			return
		}
		f.ok(ben.Resign(f.ctx))
	}
	t.Fatal("no append was in doubt")
}

// inSessionOf returns the statement that makes a session act for a claim, so that it can drop or rename the stream at once.
func inSessionOf(claim *client.Claim) string {
	return fmt.Sprintf("CLAIM STREAM %%s WITH (token = '%s', attempt = 1000, lease = '%dms')", claim.Token(), long.Milliseconds())
}

// TestRecreatedUnderClaim fails where a claim that moves appends to, or trims, another stream of its name.
func TestRecreatedUnderClaim(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, network := f.faultyClient()
	claim := f.campaign(c)
	network.cut(true)
	f.exec(inSessionOf(claim), fmt.Sprintf("ALTER STREAM %%s RENAME TO renamed%d", streams.Add(1)), "CREATE STREAM %s")
	pending := claim.Send(f.ctx, []byte("for the old stream"))
	network.cut(false)
	if _, err := pending.Wait(f.ctx); !errors.Is(err, client.ErrDiverged) {
		t.Fatal(err)
	}
	f.append(f.campaign(f.client()), "one")
	f.fails(claim.Trim(f.ctx, 2), client.ErrNotLeader, "")
	f.wantLog("one")
}

// TestLeaderOfNamesake fails where a claim stays valid beside the leader of another stream that has got the name.
func TestLeaderOfNamesake(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, network := f.faultyClient()
	claim := f.campaign(c)
	network.cut(true)
	f.exec(inSessionOf(claim), "DROP STREAM %s", "CREATE STREAM %s")
	f.campaign(f.client())
	network.cut(false)
	f.until("the first claim ends", func() bool { return !claim.Valid() })
	f.fails(context.Cause(claim.Context()), client.ErrDiverged, "")
}

// TestNodeFaults_Slow fails where a leader is deposed, an entry is lost, repeated or reordered, or a follower or an observer
// is left behind, when the leader's node is killed or frozen, or all nodes are restarted in turn.
func TestNodeFaults_Slow(t *testing.T) {
	longtest.Slow(t)
	f := newFixture(t)
	claim := f.campaign(f.client())
	entries := pull(f, f.client().Follow(f.ctx, f.stream, client.Position{}))
	leaders := pull(f, f.client().Observe(f.ctx, f.stream))
	rival, stopRival := context.WithCancel(f.ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer stopRival()
	c := f.client()
	background.Go(func() {
		if _, err := c.Campaign(rival, f.stream, client.Options{Name: "ben"}); rival.Err() == nil {
			t.Errorf("the rival's campaign has ended: %v", err)
		}
	})

	count := 0
	across := func(fault func(string) error, node string) {
		t.Helper()
		var pending []*client.Pending
		for i := range 200 {
			if i == 100 {
				f.ok(fault(node))
			}
			pending = append(pending, claim.Send(f.ctx, strconv.AppendInt(nil, int64(count+i+1), 10)))
		}
		for _, p := range pending {
			count++
			at, err := p.Wait(f.ctx)
			f.ok(err)
			e, err := entries()
			f.ok(err)
			if e.Position != at || at.Entry != int64(count) || string(e.Data) != strconv.Itoa(count) {
				t.Fatalf("append %d is at %v; the follower has %q at %v", count, at, e.Data, e.Position)
			}
		}
	}
	across(func(string) error { return nil }, "")
	_, err := leaders()
	f.ok(err)

	node := f.node()
	across(cluster.Freeze, node)
	for l := (client.Leader{Node: node}); l.Node == node || l.Name != "anna"; f.ok(err) {
		l, err = leaders()
	}
	f.ok(cluster.Thaw(node))

	node = f.node()
	across(cluster.Kill, node)
	f.ok(cluster.Restart(node))

	for _, node := range cluster.Nodes() {
		across(cluster.Restart, node)
	}
	if !claim.Valid() {
		t.Fatal(context.Cause(claim.Context()))
	}
}
