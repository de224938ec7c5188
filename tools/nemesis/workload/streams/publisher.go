package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A publisher appends to a shared stream, like a web worker. It uses its own node unless that fails.
type publisher struct {
	run    run
	stream *stream
	who    string
	node   *rig.Node
	rand   *rand.Rand

	named    int              // number of payloads so far
	versions map[string]int64 // the last version that it was told, by key
	doubts   []group          // appends with an unknown outcome that are safe to repeat

	// The following fields belong to the current session.
	conn     *pgx.Conn
	session  int64
	patience time.Duration
}

// A group is the rows of one append. They have the same key.
type group struct {
	payloads [][]byte
	key      string
	version  int64 // the version that the client supplies for its first row, or 0
	unique   bool  // no other group has this key
	repeated bool
}

// keyLife is how often the publishers move on to a new popular key. The linearizability checker porcupine gets all
// operations of a key at once, so a short time limits its work.
const keyLife = 2 * time.Second

// live runs until ctx ends.
func (p *publisher) live(ctx context.Context) {
	for node := p.node; ctx.Err() == nil; {
		err := p.work(ctx, node)
		node = p.node
		if err != nil {
			node = p.run.anyNode(p.rand)
			backoff.Sleep(ctx, 50*time.Millisecond)
		}
	}
}

// work runs one session. Half of the sessions have a timeout that is long enough for a new sequencer to take over.
func (p *publisher) work(ctx context.Context, node *rig.Node) (err error) {
	wait := maps.Clone(settings)
	p.patience = patience
	if p.rand.IntN(2) == 0 {
		wait["append_timeout"], p.patience = "4s", 3*patience
	}
	if p.conn, err = p.run.openAt(ctx, node, wait); err != nil {
		return err
	}
	defer drop(p.conn)
	p.session = int64(p.run.Count("sessions of publishers", 1))
	for range 1 + p.rand.IntN(100) {
		if !p.run.together(ctx, 10) {
			return nil
		}
		if err := p.act(ctx); err != nil && (!survives(err) || p.rand.IntN(2) == 0) {
			return err
		}
	}
	return nil
}

// act appends in one of the possible ways.
func (p *publisher) act(ctx context.Context) error {
	if len(p.doubts) > 0 {
		g := p.doubts[0]
		p.doubts = p.doubts[1:]
		return p.try(ctx, g, p.statement)
	}
	g := p.newGroup(1 + p.rand.IntN(3))
	switch n := p.rand.IntN(100); {
	case n < 5:
		return p.findSequencer(ctx)
	case n < 25:
		return p.pipeline(ctx)
	case n < 35 && p.stream.keyed:
		g.payloads, g.key, g.unique = g.payloads[:1], fmt.Sprintf("%s/%d", p.who, p.named), true
		return p.try(ctx, g, p.statement)
	case n < 45:
		return p.try(ctx, g, p.copy)
	case n < 75 && p.stream.keyed:
		if err := p.lookUp(ctx, g.key); err != nil {
			return err
		}
		g.version = p.versions[g.key] + 1
	default:
		p.maybeGuessVersion(&g)
	}
	forms := []publication{p.statement, p.statement, p.transaction}
	return p.try(ctx, g, forms[p.rand.IntN(len(forms))])
}

// newGroup makes n rows, mostly with one of the two popular keys.
func (p *publisher) newGroup(n int) (g group) {
	for range n {
		p.named++
		g.payloads = append(g.payloads, newPayload(fmt.Sprintf("%s/%d", p.who, p.named), p.rand))
	}
	if p.stream.keyed {
		number := int(p.run.Now()/keyLife) + p.rand.IntN(2)
		if p.rand.IntN(20) == 0 {
			number = p.rand.IntN(number + 1)
		}
		g.key = fmt.Sprint("cart-", number)
	}
	return g
}

// maybeGuessVersion gives half of the groups a guessed version. That version may already be taken, or may leave a
// hole.
func (p *publisher) maybeGuessVersion(g *group) {
	if p.stream.keyed && p.rand.IntN(2) == 0 {
		g.version = p.versions[g.key] + 1 + int64(p.rand.IntN(4))
	}
}

func (p *publisher) remember(key string, version int64) {
	if len(p.versions) == 0 || len(p.versions) > 100 {
		p.versions = map[string]int64{}
	}
	p.versions[key] = version
}

// lookUp reads a key's current version.
func (p *publisher) lookUp(ctx context.Context, key string) error {
	ctx, stop := limit(ctx, p.conn, p.patience)
	defer stop()
	l := history.Lookup{Span: history.Span{Call: p.run.Now()}, Who: p.who, Row: history.Row{Key: key}}
	sql := fmt.Sprintf("SELECT version FROM %s WHERE cart = $1 ORDER BY entry_id DESC LIMIT 1", p.stream.Name)
	if err := p.conn.QueryRow(ctx, sql, key).Scan(&l.Version); err != nil && !errors.Is(err, pgx.ErrNoRows) {
		p.run.Refused("look-up", err)
		return err
	}
	l.Return = p.run.Now()
	p.stream.LookedUp(l)
	p.remember(key, l.Version)
	return nil
}

// findSequencer looks up the stream's sequencer, so that faults can aim at its node.
func (p *publisher) findSequencer(ctx context.Context) error {
	ctx, stop := limit(ctx, p.conn, p.patience)
	defer stop()
	const query = "SELECT sequencer FROM walle.streams WHERE name = $1 AND sequencer IS NOT NULL"
	names, err := rig.Texts(ctx, p.conn, query, p.stream.Name)
	for _, n := range p.run.Cluster.Nodes {
		if len(names) > 0 && n.Name == names[0] {
			p.stream.led(n)
		}
	}
	return err
}

// try makes one attempt to append a group.
func (p *publisher) try(ctx context.Context, g group, do publication) error {
	ctx, stop := limit(ctx, p.conn, p.patience)
	defer stop()
	call := p.run.Now()
	told, err := do(ctx, g)
	return p.record(call, g, told, err)
}

// record records an attempt that has just ended. It returns the attempt's error, unless the error is a conflict.
func (p *publisher) record(call time.Duration, g group, told receipt, err error) error {
	a := history.Attempt{
		Span: history.Span{Call: call, Return: p.run.Now()}, Who: p.who, Session: p.session, Digests: digests(g.payloads),
		Outcome: outcomeOf(err), Key: g.key, Expected: g.version,
	}
	switch current, conflict := currentVersion(err); {
	case err == nil && told.rows == 0:
		a.Outcome = history.Present
	case err == nil:
		p.applied(&a, told)
	case conflict:
		if rig.Code(err) == "23505" {
			a.Outcome = history.Absent
		}
		row := history.Row{Key: g.key, Version: current}
		p.stream.LookedUp(history.Lookup{Span: a.Span, Who: p.who, Row: row, Refused: g.version})
		p.remember(g.key, current)
		p.run.Count("conflicts", 1)
		err = nil
	default:
		p.run.Refused("publish", err)
		if g.repeated = g.repeated || a.Outcome == history.Unknown; g.repeated && (g.version != 0 || g.unique) {
			p.doubts = append(p.doubts, g)
		}
	}
	p.stream.attempted(a)
	return err
}

func (p *publisher) applied(a *history.Attempt, told receipt) {
	if told.rows != len(a.Digests) {
		p.stream.Complain("%s was told that %d of its %d rows are appended", p.who, told.rows, len(a.Digests))
	}
	a.First, a.Term, a.Version = told.first, told.term, told.version
	if a.Version != 0 {
		p.remember(a.Key, a.Version+int64(told.rows)-1)
	}
	p.run.Count("entries published", told.rows)
}

var versionDetail = regexp.MustCompile(`The current version is (\d+)\.$`)

// currentVersion returns the key's current version from the DETAIL of a version conflict.
func currentVersion(err error) (version int64, ok bool) {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return 0, false
	}
	match := versionDetail.FindStringSubmatch(refused.Detail)
	if match == nil {
		return 0, false
	}
	version, err = strconv.ParseInt(match[1], 10, 64)
	return version, err == nil
}
