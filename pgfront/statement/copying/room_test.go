package copying

import (
	"testing"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// A COPY must be refused for its size only if a majority is known to lack the room.
func TestHaveRoom(t *testing.T) {
	config := replication.Configuration{Members: []replication.NodeID{1, 2, 3}}
	fits, tight, unknown := node.Space{Free: 150, Reserve: 100}, node.Space{Free: 149, Reserve: 100}, node.Space{}
	for _, c := range []struct {
		spaces [3]node.Space
		want   bool
	}{
		{[3]node.Space{fits, tight, fits}, true},
		{[3]node.Space{fits, tight, unknown}, true},
		{[3]node.Space{tight, fits, tight}, false},
	} {
		var spaces []status.NodeSpace
		for i, s := range c.spaces {
			spaces = append(spaces, status.NodeSpace{Node: config.Members[i], Known: s != unknown, Space: s})
		}
		if got := haveRoom(config, spaces, 50); got != c.want {
			t.Errorf("%+v: %v", c.spaces, got)
		}
	}
}
