package admin

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// ExplainCreateStream says what CREATE OR ALTER STREAM would do.
func ExplainCreateStream(ctx context.Context, s Session, stmt *sql.CreateStream) (*query.ExplainNode, error) {
	if !stmt.OrAlter {
		return nil, errExplainCreate(stmt)
	}
	c, err := streamCreation(ctx, s, stmt)
	if err != nil {
		return nil, err
	}
	return c.explain(ctx, "Stream")
}

// ExplainCreateConsumer says what CREATE OR ALTER CONSUMER would do. It does not evaluate the expression of the FROM
// clause.
func ExplainCreateConsumer(ctx context.Context, s Session, stmt *sql.CreateConsumer) (*query.ExplainNode, error) {
	if !stmt.OrAlter {
		return nil, errExplainCreate(stmt)
	}
	from := consumer.First
	if stmt.From.End {
		from = consumer.End
	}
	req, err := readConsumerRequest(ctx, s, stmt, from)
	if err != nil {
		return nil, err
	}
	return consumerCreation(ctx, s, stmt, req).explain(ctx, "Consumer")
}

func errExplainCreate(stmt sql.Statement) error {
	return pgerror.Unsupported("EXPLAIN of %s", stmt.Tag()).WithHint("Use EXPLAIN CREATE OR ALTER.")
}

// explain returns a step for each difference, or the error of the statement. noun is "Stream" or "Consumer".
func (c *creation) explain(ctx context.Context, noun string) (*query.ExplainNode, error) {
	catalog := c.session.Cluster().Catalog
	d, exists, err := catalog.Names.Find(ctx, c.name())
	if err != nil {
		return nil, err
	}
	if !exists {
		if err := c.mayCreate(); err != nil {
			return nil, err
		}
		_, err := state.NewStream(catalog.Snapshot(), c.stated.Request, catalog.Presence.View())
		return &query.ExplainNode{Type: "Create " + noun, Relation: c.name().Name}, c.name().Named(err)
	}
	change, err := c.plan(ctx, d)
	if err != nil {
		return nil, err
	}
	if to := change.options.Place; to != nil {
		if _, err := catalog.Snapshot().Moved(d, *to, catalog.Presence.View()); err != nil {
			return nil, c.name().Named(err)
		}
	}
	return change.explain(noun), nil
}

func (r *redefinition) explain(noun string) *query.ExplainNode {
	top := &query.ExplainNode{Type: "Keep " + noun, Relation: r.present.Name}
	for _, diff := range r.applied {
		step := &query.ExplainNode{Type: "Apply"}
		detail(step, "Statement", diff.Alter)
		top.Type, top.Children = "Alter "+noun, append(top.Children, step)
	}
	for _, diff := range r.kept {
		step := &query.ExplainNode{Type: "Keep"}
		detail(step, "Difference", diff.Fact)
		detail(step, "Reason", diff.Reason)
		detail(step, "On Purpose", diff.Alter)
		top.Children = append(top.Children, step)
	}
	return top
}
