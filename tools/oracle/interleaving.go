package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// interleaving holds the transactions of a few sessions on one shared stream, in the order in which their steps run.
type interleaving struct {
	shape shape
	steps []step
}

// shape is a kind of stream with the columns k and v, and a table that behaves in the same way.
type shape struct {
	stream, table string
	columns, row  string // the column list of an INSERT, and a format for a row with k and v
	onConflict    string
}

var shapes = []shape{
	{"stream RELATION (k int, v int) with (writers = 'any')", "(k int, v int)", "(k, v)", "(%v, %v)", ""},
	{"stream RELATION (k int primary key, v int) with (writers = 'any')", "(k int primary key, v int)",
		"(k, v)", "(%v, %v)", " on conflict do nothing"},
	{"stream RELATION (k int, v int) with (writers = 'any', key = 'k')", "(k int primary key, version bigint, v int)",
		"(k, version, v)", "(%v, 1, %v)", " on conflict (k) do nothing"},
	{"table RELATION " + furtherKey, furtherKey, "(k, v)", "(%v, %v)", " on conflict do nothing"},
}

// furtherKey defines a table with k in a further key, that is, a unique key besides the primary key. An open
// transaction reserves such a key for a limited time. The steps run one at a time, so the transaction cannot end while
// a conflicting INSERT waits. The INSERT therefore waits until the reservation expires.
const furtherKey = "(id serial primary key, k int, v int, part text default 'p', unique (k, part))"

const (
	readCommitted  = "read committed"
	repeatableRead = "repeatable read"
	serializable   = "serializable"
)

// step is one Query message. In its text, RELATION stands for the stream.
type step struct {
	session int
	level   string // the isolation level of its transaction
	verb    verb
	sql     string
	reads   bool
}

type verb int

const (
	verbBatch     verb = iota // a whole transaction without BEGIN
	verbStatement             // a SELECT or an INSERT in a block
	verbBegin
	verbSavepoint
	verbRollbackTo
	verbRollback
	verbCommit
)

// interleaver makes an interleaving.
type interleaver struct {
	*rand.Rand
	shape shape
	rows  int // the number of rows so far; each row has a different v
}

func newInterleaving(seed uint64, n int) interleaving {
	g := &interleaver{Rand: rand.New(rand.NewPCG(seed, uint64(n))), shape: shapes[n%len(shapes)]}
	sessions, left := make([][]step, 2+g.IntN(2)), 0
	for i := range sessions {
		sessions[i] = append(g.transaction(i), g.transaction(i)...)
		left += len(sessions[i])
	}
	out := interleaving{shape: g.shape}
	for len(out.steps) < left {
		if i := g.IntN(len(sessions)); len(sessions[i]) > 0 {
			out.steps, sessions[i] = append(out.steps, sessions[i][0]), sessions[i][1:]
		}
	}
	return out
}

func (g *interleaver) transaction(session int) (steps []step) {
	level := []string{readCommitted, repeatableRead, serializable}[g.IntN(3)]
	add := func(v verb, sql string) {
		steps = append(steps, step{session, level, v, sql, strings.Contains(sql, "from RELATION")})
	}
	modes := "set transaction isolation level " + level
	if g.IntN(3) == 0 {
		list := []string{modes}
		for range 1 + g.IntN(3) {
			list = append(list, g.statement())
		}
		add(verbBatch, strings.Join(list, "; "))
		return steps
	}
	add(verbBegin, "begin; "+modes+"; savepoint p")
	for range 2 + g.IntN(5) {
		switch g.IntN(9) {
		case 0:
			add(verbSavepoint, "savepoint p")
		case 1:
			add(verbRollbackTo, "rollback to p")
		default:
			add(verbStatement, g.statement())
		}
	}
	if g.IntN(8) == 0 {
		add(verbRollback, "rollback")
	} else {
		add(verbCommit, "commit")
	}
	return steps
}

func (g *interleaver) key() int { return g.IntN(6) }

func (g *interleaver) statement() string {
	switch g.IntN(10) {
	case 0:
		return "select count(*) from RELATION"
	case 1:
		return "select k, v from RELATION order by v, k"
	case 2:
		return fmt.Sprintf("select v from RELATION where k = %d order by v", g.key())
	case 3:
		return "select a.k, sum(b.v) from RELATION a left join RELATION b on b.k = a.k + 1 group by 1 order by 1"
	}
	var rows []string
	for range 1 + g.IntN(4)/3 {
		g.rows++
		value := fmt.Sprint(g.rows)
		if g.IntN(6) == 0 {
			value += " + 100 * (select count(*) from RELATION)"
		}
		rows = append(rows, fmt.Sprintf(g.shape.row, g.key(), value))
	}
	return g.shape.insert(rows, g.IntN(2) == 0) + " returning k, v"
}

// insert returns an INSERT of rows in the format of s.row, or "" if there are none.
func (s shape) insert(rows []string, skips bool) string {
	if len(rows) == 0 {
		return ""
	}
	sql := "insert into RELATION " + s.columns + " values " + strings.Join(rows, ", ")
	if skips {
		sql += s.onConflict
	}
	return sql
}
