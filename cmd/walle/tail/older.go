package tail

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// readEndOnOlder is readEnd for a node of release 0.6 or earlier, which lacks walle.read().
func (r *reader) readEndOnOlder(ctx context.Context, conn *pgx.Conn) (oid uint32, last position, err error) {
	query := "SELECT tableoid, entry_id, term FROM " + stream.SQL(r.name) + " ORDER BY entry_id DESC LIMIT 1"
	if err = conn.QueryRow(ctx, query).Scan(&oid, &last.id, &last.term); err == pgx.ErrNoRows {
		query = "SELECT $1::text::regclass::oid, coalesce(max(first_entry_id) - 1, 0) FROM walle.streams WHERE name = $2"
		err = conn.QueryRow(ctx, query, stream.SQL(r.name), r.name).Scan(&oid, &last.id)
	}
	if err == nil && oid == r.oid {
		err = r.checkPosition(ctx, conn, last)
	}
	return oid, last, err
}

// checkPosition fails if a recovery has dropped the entry at the position: other entries have then got its id.
func (r *reader) checkPosition(ctx context.Context, conn *pgx.Conn, last position) error {
	if r.at.term == 0 || last.term == 0 || last.term == r.at.term && last.id >= r.at.id {
		return nil
	}
	var term int64
	err := conn.QueryRow(ctx, "SELECT term FROM "+stream.SQL(r.name)+" WHERE entry_id = $1", r.at.id).Scan(&term)
	switch {
	case client.Code(err) == "22023": // trimmed; the scan fails if the next one is, too
		return nil
	case err == pgx.ErrNoRows, err == nil && term != r.at.term:
		return fmt.Errorf("a recovery of stream %q has dropped entry %d, which was already read", r.name, r.at.id)
	}
	return err
}
