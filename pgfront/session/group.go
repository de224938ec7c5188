package session

import (
	"fmt"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Group is what a transaction is going to append, atomically: rows of one stream. The zero group is empty. The session's
// goroutine owns it.
//
// For example, three INSERTs before one Sync add their rows to the same group, which becomes one append with consecutive
// ids. A list of payloads would be enough if the client learned nothing before that append. But RETURNING may already have
// shown the ids or the term, and a statement may have relied on a key being free. The other fields record such promises and
// conditions, so that the append either keeps them or fails.
//
// The first statement that appends opens the group, which resets all fields except g.repeats. The group is reset again
// when its append starts, its implicit transaction fails, or its transaction ends. A savepoint is a copy of it. A trial
// is a dry run of some rows at the sequencer, to find their conflicts before COMMIT. It has a group of its own, which
// is never appended.
type Group struct {
	// claim and shared identify the group's stream. Open sets the first, and openShared sets the second. A group with
	// rows has exactly one of the two.
	claim  *Claim
	shared *SharedStream

	// payloads are the rows, in the order of their entries. Their bytes never change, since savepoints, trials and the
	// append share them. There are at most MaxGroupRows.
	payloads [][]byte
	// bytes is the size of payloads, at most MaxGroupBytes. The group of a trial does not maintain this field.
	bytes int
	// spooled counts the earlier rows that a running COPY has moved to its spool. It is 0 between statements.
	spooled int
	// inserts records which statement has added which rows, so that the statistics can count the rows once the outcome
	// is known.
	inserts usage.Inserts

	// The following fields are used only for a claimed stream.

	// first is the id of the first row, as the claim expects it. It changes only while the group is empty.
	first replication.EntryID
	// promised means that the client has been shown the rows' ids, or has given explicit ones. The append must then
	// assign those ids, or fail. A rollback to a savepoint with rows does not reset it.
	promised bool
	// stamp is the term and the time that the client has been shown, so the append must use them. Each is zero until
	// the method told has returned it. The stamp is reset together with promised.
	stamp engine.Stamp

	// The following fields are used only for a shared stream.

	// rules has the ON CONFLICT rule of each row. It may be shorter than payloads, and the remaining rows then have
	// the zero rule.
	rules []rowRule
	// repeats records the rows that a transaction block has skipped as retries, in any stream. It lasts until the
	// transaction ends or is rolled back to an earlier savepoint.
	repeats repeatedRows
	// unchanged is set by checkReads just before the append: see sequencer.Request.
	unchanged *replication.EntryID
	// planned identifies the version of the columns for which the rows were encoded. Each openShared advances it.
	planned sequencer.Planned
	// witness is the first row with a generated value that identifies it. Cut resets it together with that row.
	witness sequencer.Witness
	// keyed finds rows by their keys. It is nil until a statement of a block needs it, and becomes nil again when the
	// table gets a key. Savepoints share it, so a rollback truncates it.
	keyed *keyedRows
	// vetted is the entry up to which the rows are known not to conflict with the stream: see pendingRows.vet.
	vetted replication.EntryID
}

// Len returns the number of rows, without those in a spool.
func (g *Group) Len() int { return len(g.payloads) }

// Bytes returns the size of these rows.
func (g *Group) Bytes() int { return g.bytes }

// RowsFrom returns the rows after the first n. The caller must not change them, or use the list after a Cut.
func (g *Group) RowsFrom(n int) [][]byte { return g.payloads[n:] }

// Claim returns the claim of the group's stream, or nil for a shared stream.
func (g *Group) Claim() *Claim { return g.claim }

// First returns the id that the first row of a claimed stream is going to get.
func (g *Group) First() replication.EntryID { return g.first }

// Renumber updates the first id of an empty group to the claim's next id.
func (g *Group) Renumber() { g.first = g.claim.Next() }

// Promise notes that the client has given a row its id.
func (g *Group) Promise() { g.promised = true }

// PromiseRow returns the id of row n for RETURNING, and binds the append to that id. If the parameter stamped is true,
// the result also has the term. If the parameter dated is true as well, the result also has the time. See the method
// told.
func (g *Group) PromiseRow(n int, stamped, dated bool) EntryRow {
	g.promised = true
	row := EntryRow{id: g.first}
	if stamped {
		row = g.told(dated)
	}
	row.id += replication.EntryID(n)
	return row
}

// CountSince adds the rows of a postponed INSERT to its statistics. The parameters rows and bytes give the group's size
// before that INSERT.
func (g *Group) CountSince(rows, bytes int, outcomes *usage.Outcomes) {
	if len(g.payloads) > rows {
		g.inserts.Add(rows, outcomes)
		outcomes.Gave(len(g.payloads)-rows, g.bytes-bytes)
	}
}

// desc is the stream of a group that was opened.
func (g *Group) desc() *state.Desc {
	if g.shared != nil {
		return &g.shared.desc
	}
	return g.claim.Desc()
}

// told returns the id and the term of the group's first entry, to be shown to the client. It includes the time if the
// parameter dated is true in this call, or was true in an earlier call. From then on the append must use these values
// or fail. See group_date.go.
func (g *Group) told(dated bool) EntryRow {
	g.promised = true
	now := g.claim.Stamp()
	if g.stamp.Term == 0 {
		g.stamp.Term = now.Term
	}
	if dated && !g.isDated() {
		g.stamp.At = now.At
	}
	row := EntryRow{id: g.first, term: g.stamp.Term}
	if g.isDated() {
		row.at = datum.Time(g.stamp.At)
	}
	return row
}

func (g *Group) isDated() bool { return !g.stamp.At.IsZero() }

func (g *Group) Empty() bool { return len(g.payloads) == 0 }

func (g *Group) HasRowsOf(stream string) bool { return !g.Empty() && g.desc().Name == stream }

// Next is the id that the next row will get.
func (g *Group) Next() replication.EntryID {
	return g.first + replication.EntryID(g.spooled+len(g.payloads))
}

// Limits of a group.
const (
	MaxGroupBytes = 16 << 20
	MaxGroupRows  = 65536
)

// Open prepares the group for rows of c's stream. It fails if the group has rows of another stream.
func (g *Group) Open(c *Claim) error {
	switch {
	case g.Empty():
		*g = Group{claim: c, first: c.Next(), repeats: g.repeats, payloads: g.payloads[:0]}
	case g.claim != c:
		return g.errOtherStream(c.Desc())
	}
	return nil
}

// openShared is Open for a shared stream. The parameter began is the time of day at which the statement started.
func (g *Group) openShared(to *SharedStream, began time.Time) error {
	switch {
	case g.Empty():
		*g = Group{shared: to, repeats: g.repeats, payloads: g.payloads[:0]}
	case g.desc().ID != to.desc.ID:
		return g.errOtherStream(&to.desc)
	case g.planned.Misses(to.desc.Schema):
		return errRowsOutdated(to.desc.Name)
	}
	g.planned = g.planned.Then(began, to.desc.Schema)
	g.learnKeys(&to.desc)
	return nil
}

// learnKeys gives the group of a shared stream the keys that have been added since its first row.
func (g *Group) learnKeys(now *state.Desc) {
	if known := g.desc().Schema; known.IsTable() && len(now.Schema.Keys) > len(known.Keys) {
		g.shared, g.keyed = new(*g.shared), nil
		g.shared.desc.Schema, g.shared.desc.Mark = now.Schema, now.Mark
	}
}

func (g *Group) errOtherStream(other *state.Desc) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported, "appends to two streams in one transaction are not supported").
		WithDetail("The transaction has appended to \"%s\", and this statement appends to \"%s\".", g.desc().Name, other.Name).
		WithHint("Commit before you append to the second one, or use autocommit.")
}

// setRule assigns an ON CONFLICT rule to the rows after the first n. Those rows have no rule yet.
func (g *Group) setRule(n int, rule rowRule) {
	g.rules = append(g.rules, make([]rowRule, n-len(g.rules))...)
	for range g.payloads[n:] {
		g.rules = append(g.rules, rule)
	}
}

// add buffers one row. The caller must not change the payload afterwards.
func (g *Group) add(payload []byte) error {
	switch {
	case len(payload) > MaxGroupBytes:
		return &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: "an entry cannot have more than 16 MiB", Detail: fmt.Sprintf("It has %d bytes.", len(payload))}
	case g.bytes+len(payload) > MaxGroupBytes, len(g.payloads) == MaxGroupRows:
		return &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: "a transaction cannot append more than 16 MiB or 65536 entries",
			Hint: "To append more, send a COPY by itself, outside of a transaction block."}
	}
	g.payloads = append(g.payloads, payload)
	g.bytes += len(payload)
	return nil
}

// NoteGenerated records which kind of generated value identifies the last row added. 0 means none.
func (g *Group) NoteGenerated(value sequencer.Generated) {
	if g.witness.Value == 0 {
		g.witness = sequencer.Witness{Row: len(g.payloads) - 1, Value: value}
	}
}

// Cut drops the rows after the first n.
func (g *Group) Cut(n int) {
	for _, p := range g.payloads[n:] {
		g.bytes -= len(p)
	}
	g.payloads, g.rules = g.payloads[:n], g.rules[:min(n, len(g.rules))]
	if g.witness.Row >= n {
		g.witness = sequencer.Witness{}
	}
}

// rollbackTo restores the rows of a savepoint. Whatever the client has been told about those rows since the savepoint
// remains binding.
func (g *Group) rollbackTo(saved Group) {
	if !saved.Empty() && saved.claim == g.claim {
		saved.promised, saved.stamp = g.promised, g.stamp
	}
	*g = saved
	g.keyed.truncate(len(g.payloads))
}

// request returns the engine's append request for the group's rows, and empties the group.
func (g *Group) request(timeout time.Duration) engine.AppendRequest {
	req := engine.AppendRequest{Payloads: g.payloads, Stamp: g.stamp, Timeout: timeout}
	if g.promised {
		req.First = g.first
	}
	*g = Group{}
	return req
}

// Last returns the id of the group's last row. For an empty group it returns the claim's last committed entry,
// ignoring appends whose outcome is unknown.
func (g *Group) Last() replication.EntryID {
	if g.Empty() {
		return g.claim.Commit()
	}
	return g.Next() - 1
}

// RowOverhead is the memory for a row in the list of a group.
const RowOverhead = 32
