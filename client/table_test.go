package client_test

import (
	"testing"

	"github.com/walle-log/walle/client"
)

func TestPublishToTable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec("DROP STREAM %s", "CREATE TABLE %s (id bigint GENERATED ALWAYS AS IDENTITY, cart text PRIMARY KEY DEFAULT random(), item text)")
	c, event := f.client(), client.Event{Values: []any{client.Default, "a", "pen"}, Idempotent: true}
	if first, again := f.publish(c, event), f.publish(c, event); again != first || first.Entry != 1 {
		t.Errorf("the receipts are %+v and %+v", first, again)
	}
	event.Values[1] = client.Default
	_, err := c.Publish(f.ctx, f.stream, event)
	f.fails(err, nil, "key is generated")
}
