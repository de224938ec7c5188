package sim

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
)

// view asks for the stream's current writer and term, as walle.writers does.
func (c *client) view() {
	c.do(&statement{verb: view, name: c.name}, func(ctx context.Context, s *statement) (state.Desc, error) {
		d, err := c.session.stream(ctx, s.name, c.session.catalog.Stream)
		if err != nil {
			return d, err
		}
		replicas, err := c.session.engine.Status.Replicas(ctx, d.ID, d.Config)
		if writer, ok := c.session.engine.Status.WriterOf(ctx, d.ID, d.Config, replicas); ok {
			s.term, s.writer = writer.Term, writer.Name
		}
		return d, err
	})
}
