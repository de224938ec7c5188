package copying

import (
	"errors"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// A COPY must begin only if a majority is known to have the room.
func TestJudgeDisks(t *testing.T) {
	d := &state.Desc{Config: replication.Configuration{Members: []replication.NodeID{1, 2, 3}}}
	fits, tight, unknown := node.Space{Free: 150, Reserve: 100}, node.Space{Free: 149, Reserve: 100}, node.Space{}
	for _, c := range []struct {
		spaces [3]node.Space
		want   string
	}{
		{[3]node.Space{fits, tight, fits}, ""},
		{[3]node.Space{fits, fits, unknown}, ""},
		{[3]node.Space{fits, tight, unknown}, "57P03"},
		{[3]node.Space{fits, unknown, unknown}, "57P03"},
		{[3]node.Space{tight, tight, unknown}, "53100"},
		{[3]node.Space{tight, fits, tight}, "53100"},
	} {
		var spaces []status.NodeSpace
		for i, s := range c.spaces {
			spaces = append(spaces, status.NodeSpace{Node: d.Config.Members[i], Known: s != unknown, Space: s})
		}
		got := ""
		if err := judgeDisks(d, spaces, 50); engine.KindOf(err) == engine.KindNoQuorum {
			got = "57P03"
		} else if told, ok := errors.AsType[*pgerror.Error](err); ok {
			got = told.Code
		}
		if got != c.want {
			t.Errorf("%+v: %q, want %q", c.spaces, got, c.want)
		}
	}
}
