package slt

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/walle-log/walle/internal/quote"
)

// ownStreams are the streams that the directive stream has created on a borrowed target, with the line of each
// directive. The runner drops no others there. The key is the stream's id, because a name may have passed to another
// stream by the time of the drop.
type ownStreams map[string]int

// create runs the statement that creates the stream name. It replaces an existing stream only if that is in own.
func (own ownStreams) create(ctx context.Context, s *session, line int, name, statement string) error {
	id, err := streamID(ctx, s, name)
	if err != nil {
		return err
	}
	if id != "" {
		if _, ok := own[id]; !ok {
			return fmt.Errorf("stream %s exists, and this cluster is not temporary, so the directive does not replace it: "+
				"choose another name, or drop the stream yourself", name)
		}
		if _, err := s.must(ctx, "DROP STREAM "+name); err != nil {
			return err
		}
	}
	ctx = context.WithoutCancel(ctx) // an interrupt must not leave a stream that is not in own
	if _, err := s.must(ctx, statement); err != nil {
		return err
	}
	if id, err = streamID(ctx, s, name); id != "" {
		own[id] = line
	}
	return err
}

// ids lists the streams in a fixed order.
func (own ownStreams) ids() []string { return slices.Sorted(maps.Keys(own)) }

// streamID returns the id of the stream with a name as SQL spells it, or "" if there is none.
func streamID(ctx context.Context, s *session, name string) (string, error) {
	const sql = "SELECT stream_id FROM walle.streams WHERE name = (SELECT relname FROM pg_class WHERE oid = to_regclass($1))"
	return firstValue(s.must(ctx, sql, &name))
}

// dropStream drops a stream unless the script has done that. It also drops the stream's consumers, and waits for a
// lease that the script has left.
func dropStream(ctx context.Context, s *session, id string) error {
	name, err := firstValue(s.must(ctx, "SELECT name FROM walle.streams WHERE stream_id = $1", &id))
	if name == "" {
		return err
	}
	_, err = s.must(ctx, "DROP STREAM "+quote.Name(name)+" CASCADE FORCE")
	return err
}

func firstValue(res Result, err error) (string, error) {
	if err != nil || len(res.Rows) == 0 {
		return "", err
	}
	return *res.Rows[0][0], nil
}
