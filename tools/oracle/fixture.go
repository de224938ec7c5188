package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
)

// fixture holds what the queries of a campaign over plans need to know about one node's streams.
type fixture struct {
	moments []string // the appended_at of each INSERT, in their order
}

// A fixtureStream has the columns k and x, whose values are less than the field spread.
type fixtureStream struct {
	name, options string
	rows, spread  int
	first         int // the entries before it are trimmed
}

const (
	indexedStream = "indexed" // it has an index on each column

	keyed  = " with (key = 'k')"
	shared = " with (key = 'k', writers = 'any', expiring_keys)"
)

var fixtureStreams = []fixtureStream{
	{"a", "", 6, 6, 1}, {"b", keyed, 12, 7, 1}, {"c", shared, 9, 5, 1}, {"large", keyed, 700, 500, 1},
	{"trimmed_a", "", 9, 9, 4}, {"trimmed_b", keyed, 12, 7, 5}, {"trimmed_c", shared, 12, 5, 6},
	{indexedStream, "", 900, 150, 1},
}

// statements returns the statements that create and fill the stream. All rows of one INSERT get the same appended_at.
func (s fixtureStream) statements(rng *rand.Rand) []string {
	list := []string{"create stream " + s.name + " (k int8, x int8)" + s.options}
	if s.name == indexedStream {
		list = append(list, "create index on indexed (k)", "create index on indexed (x)")
	}
	if s.options != shared {
		list = append(list, "claim stream "+s.name)
	}
	var rows []string
	for i := range s.rows {
		rows = append(rows, fmt.Sprintf("(%d, nullif(%d, -1))", rng.IntN(s.spread), rng.IntN(s.spread+1)-1))
		if len(rows) == s.rows/3 || i == s.rows-1 {
			list, rows = append(list, "insert into "+s.name+" (k, x) values "+strings.Join(rows, ", ")), nil
		}
	}
	return append(list, fmt.Sprintf("trim stream %s to %d", s.name, s.first))
}

// fillNode makes the streams in a node.
func fillNode(ctx context.Context, dsn string, seed uint64) error {
	node, err := dial(ctx, dsn)
	if err != nil {
		return err
	}
	defer node.conn.Close(ctx)
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, s := range fixtureStreams {
		for _, sql := range s.statements(rng) {
			if _, err := node.rows(ctx, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
	}
	return nil
}

func readFixture(ctx context.Context, node *postgres) (*fixture, error) {
	f := &fixture{}
	for _, s := range fixtureStreams {
		rows, err := node.rows(ctx, "select distinct appended_at from "+s.name+" order by 1")
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			f.moments = append(f.moments, string(row[0]))
		}
	}
	return f, nil
}

// momentsAs returns a Replacer that turns the times of f into those that the same entries have on another node.
func (f *fixture) momentsAs(other *fixture) *strings.Replacer {
	var pairs []string
	for i, moment := range f.moments {
		pairs = append(pairs, moment, other.moments[i])
	}
	return strings.NewReplacer(pairs...)
}

// copyFixture gives PostgreSQL's session a table with the rows of each stream.
func copyFixture(ctx context.Context, node, pg *postgres) error {
	for _, s := range fixtureStreams {
		rows, err := node.rows(ctx, "select json_agg(s) from "+s.name+" s")
		if err != nil {
			return err
		}
		create := fmt.Sprintf("create temp table %s as select * from json_to_recordset('%s') "+
			"as r(entry_id int8, appended_at timestamptz, k int8, x int8); analyze %[1]s", s.name, rows[0][0])
		if s.rows > 100 {
			create += fmt.Sprintf("; create index on %s (entry_id); create index on %[1]s (k); create index on %[1]s (x)", s.name)
		}
		if _, err := pg.conn.Exec(ctx, create).ReadAll(); err != nil {
			return err
		}
	}
	return nil
}
