package query

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestMergeJoin_Slow fails where a join of streams by their entry_ids keeps one of them in memory.
func TestMergeJoin_Slow(t *testing.T) {
	longtest.Slow(t)
	for sql, want := range map[string]string{
		"select count(*), sum(c.entry_id - a.entry_id) from big a join big b using (entry_id) join big c using (entry_id)":            "100000 0",
		"select count(*), count(b.term) from big a left join (select * from big where entry_id % 4 = 0) b on a.entry_id = b.entry_id": "100000 25000",
	} {
		env := Env{Resolver: memResolver{streams: []*memStream{newMemStream("big", 1, 100_000)}}, Session: newMemSession(), WorkMem: 2 << 20}
		if got := ask(env, sql); got.err != nil || got.rows[0][0]+" "+got.rows[0][1] != want {
			t.Errorf("%s\n%v, want %s", sql, got, want)
		}
	}
}
