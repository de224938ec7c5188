package catalogtest

import (
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// PlaceWithFailedTrim creates stream s on n1 to n3 of four nodes, with the entries 1 to 5. n1 has heard of a trim to
// entry 4 that only n3 has, and cannot confirm it.
func (c *Cluster) PlaceWithFailedTrim() state.Desc {
	c.T.Helper()
	d := c.Place([]string{"n1", "n2", "n3"}, "a", "b", "c", "d", "e")
	time.Sleep(2 * time.Second) // the replicas store the commit
	n1, n2 := c.IDs()[0], c.IDs()[1]
	c.Lose(func(e replication.Envelope) bool {
		switch e.Msg.(type) {
		case replication.Trim, replication.Trimmed:
			return true
		}
		return e.Stream == d.ID && e.From == n2 && e.To == n1
	})
	_, err := c.Nodes[2].Engine.Trim(c.Ctx, engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 4})
	WantKind(c.T, err, engine.KindUnknown)
	_, err = c.Nodes[0].Engine.ReadPoint(c.Ctx, d.ID, d.Config)
	if known, _ := c.Nodes[0].Engine.Known(d.ID); known.First != 4 {
		c.T.Fatalf("n1 has not heard of the trim: %+v, %v", known, err)
	}
	return d
}
