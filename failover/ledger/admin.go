package ledger

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/internal/quote"
)

// Admin runs the statements about a ledger for which package client has no call.
type Admin struct {
	Name    string
	Session func(context.Context, func(*pgx.Conn) error) error // calls a function with a new session
}

// ErrRetention means that the ledger or its backups have a retention.
var ErrRetention = errors.New("has a retention, which could delete the only base backup or its WAL")

// CheckRetention returns ErrRetention if one of the streams has a retention, and nil if neither has. Any other error
// says why the cluster cannot tell.
func (a Admin) CheckRetention(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var name string
	err := a.Session(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT coalesce(min(name::text), '') FROM walle.streams
			WHERE name IN ($1, $2) AND (retention_ms > 0 OR retention_bytes > 0)`, a.Name, a.Name+backupSuffix).Scan(&name)
	})
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell whether stream %q has a retention: %w", a.Name, err)
	case name != "":
		return fmt.Errorf("stream %q %w. Run ALTER STREAM %s RESET (retention, retention_bytes), and use --keep",
			name, ErrRetention, quote.Name(name))
	}
	return nil
}

// ErrOtherService means that the ledger is empty, and that its option service names another service.
var ErrOtherService = errors.New("is empty, and belongs to another service")

// CheckService returns ErrOtherService unless the ledger has entries, has no service, or has the service of its own name
// or of the session. Only entries can show that a stream of another service is a ledger, such as a restored one. Any other
// error says why the cluster cannot tell.
func (a Admin) CheckService(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var other string
	err := a.Session(ctx, func(conn *pgx.Conn) error { // the nodes of release 0.11 lack the column service
		return conn.QueryRow(ctx, `SELECT coalesce(min(service), '')
			  FROM (SELECT to_jsonb(s) ->> 'service' AS service FROM walle.streams s WHERE name = $1 AND tail_entry_id = 0) AS empty
			 WHERE service <> $2 AND coalesce(current_setting('walle_client.service', true), '') NOT IN (service, '*')`,
			a.Name, a.Name).Scan(&other)
	})
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell the service of stream %q: %w", a.Name, err)
	case other != "":
		return fmt.Errorf("stream %q %w, %q. If it is meant for this database, run ALTER STREAM %s SET (service = %s) FORCE",
			a.Name, ErrOtherService, other, quote.Name(a.Name), quote.Literal(a.Name))
	}
	return nil
}

// IsUnlimited reports whether a stream has no retention. It returns false if the cluster cannot tell.
func (a Admin) IsUnlimited(ctx context.Context, stream string) (unlimited bool) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := a.Session(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, "SELECT retention_ms IS NULL AND retention_bytes IS NULL FROM walle.streams WHERE name = $1",
			stream).Scan(&unlimited)
	})
	return err == nil && unlimited
}

// Room measures the free space on the nodes that keep the backups, limited by the quota of the stream's owner.
func (a Admin) Room(ctx context.Context) (room decide.Room, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var measured int64
	err = a.Session(ctx, func(conn *pgx.Conn) error {
		err := conn.QueryRow(ctx, `SELECT count(free_bytes),
			       coalesce(min(free_bytes - min_free_bytes) FILTER (WHERE NOT disk_full), 0), coalesce(min(local_bytes), 0)
			  FROM walle.streams s, walle.nodes n WHERE s.name = $1 AND n.name = ANY (s.members)`,
			a.Name+backupSuffix).Scan(&measured, &room.Free, &room.Local)
		if err != nil {
			return err
		}
		left, err := quotaLeft(ctx, conn, a.Name+backupSuffix)
		room.Free = min(room.Free, left)
		return err
	})
	if err == nil && measured == 0 {
		err = errors.New("walle.nodes shows no free_bytes: grant pg_read_all_stats to the role in --dsn")
	}
	return room, err
}

// quotaLeft returns how many more bytes the owner of a stream may store. It queries the quota first, so that the
// node need not measure anything if there is none.
func quotaLeft(ctx context.Context, conn *pgx.Conn, stream string) (left int64, err error) {
	const ofOwner = ` FROM walle.roles WHERE max_stored_bytes IS NOT NULL
		AND name = (SELECT pg_get_userbyid(relowner) FROM pg_class WHERE relname = $1 AND relnamespace = 'public'::regnamespace)`
	var limit, stored int64
	if err = conn.QueryRow(ctx, "SELECT max_stored_bytes"+ofOwner, stream).Scan(&limit); err == nil {
		err = conn.QueryRow(ctx, "SELECT coalesce(stored_bytes, 0)"+ofOwner, stream).Scan(&stored)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		return math.MaxInt64, nil
	}
	return max(0, limit-stored), err
}

// SetAside renames the two streams, and creates empty ones with the same placement and local limits. It returns
// the new name of the former ledger, or "" if the ledger is empty, and so is left in place. After an interruption,
// it can be called again.
//
// Its session holds the ledger's claim meanwhile, so it never takes the streams away from a running primary.
func (a Admin) SetAside(ctx context.Context) (aside string, err error) {
	err = a.Session(ctx, func(conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, "SET walle_client.service = '*'"); err != nil {
			return err
		}
		var tail int64
		claim := conn.QueryRow(ctx, "CLAIM STREAM "+quote.Delimited(a.Name)+" NOWAIT")
		switch err := claim.Scan(nil, nil, nil, &tail, nil, nil); {
		case IsHeld(err): // not wrapped, because the node's hint is to fence the primary
			return fmt.Errorf("the stream has a primary: stop walle postgres on all machines first: %v", err)
		case err != nil:
			return err
		case tail == 0:
			_, err := conn.Exec(ctx, "RELEASE STREAM "+quote.Delimited(a.Name))
			return err
		}
		// The last server may have been uploading a backup.
		if _, err := conn.Exec(ctx, "CLAIM STREAM "+quote.Delimited(a.Name+backupSuffix)+" FORCE"); err != nil {
			return err
		}
		var suffix string
		if err := conn.QueryRow(ctx, "SELECT '_old_' || stream_id FROM walle.streams WHERE name = $1", a.Name).Scan(&suffix); err != nil {
			return err
		}
		aside = strings.ToValidUTF8(a.Name[:min(len(a.Name), MaxName-len(suffix))], "") + suffix
		var begun bool // an earlier call has already set the backups aside
		err := conn.QueryRow(ctx, "SELECT count(*) > 0 FROM walle.streams WHERE name = $1", aside+backupSuffix).Scan(&begun)
		if err == nil && !begun {
			err = replaceStream(ctx, conn, a.Name+backupSuffix, aside+backupSuffix)
		}
		if err != nil {
			return err
		}
		return replaceStream(ctx, conn, a.Name, aside)
	})
	return aside, err
}

// replaceStream gives a stream the name in the parameter aside, and creates an empty one with the same placement and
// local limits. If the old stream has a service, the new stream takes it over, and the old stream gets a service of its
// own. Otherwise neither gets one, because a server of release 0.11 may be about to use the new stream. The column
// service is read through JSON, because the nodes of that release lack it.
func replaceStream(ctx context.Context, conn *pgx.Conn, name, aside string) error {
	var options string
	var service *string
	err := conn.QueryRow(ctx, `SELECT concat_ws(', ', 'replicas = ' || replication_factor,
		       'regions = ' || quote_literal(nullif(regions::text, '{}')),
		       'local_retention = ' || quote_literal(local_retention_ms || 'ms'), 'local_bytes = ' || quote_literal(local_bytes || 'B')),
		       to_jsonb(s) ->> 'service'
		  FROM walle.streams s WHERE name = $1`, name).Scan(&options, &service)
	if err != nil {
		return err
	}
	if service != nil {
		// The old stream leaves the service before it is renamed. A later call would not find it, and after an interruption
		// the running service would seem to have a stream without a leader.
		if _, err := conn.Exec(ctx, "ALTER STREAM "+quote.Delimited(name)+" SET (service = "+quote.Literal(aside)+")"); err != nil {
			return err
		}
		if *service == aside { // an earlier call was interrupted here
			service = &name
		}
		options += ", service = " + quote.Literal(*service)
	}
	if _, err := conn.Exec(ctx, "ALTER STREAM "+quote.Delimited(name)+" RENAME TO "+quote.Delimited(aside)); err != nil {
		return err
	}
	_, err = conn.Exec(ctx, "CREATE STREAM IF NOT EXISTS "+quote.Delimited(name)+" WITH ("+options+")")
	return err
}
