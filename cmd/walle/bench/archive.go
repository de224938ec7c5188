package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/seaweedfs"
)

// openArchive starts an S3 server and makes it the demo's archive, unless an earlier load has done so.
func (d *demo) openArchive(ctx context.Context, conn *pgx.Conn) (err error) {
	if d.store != nil {
		return nil
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	if d.store, err = seaweedfs.Open(ctx, filepath.Join(d.Dir, "store")); err != nil {
		return errors.Join(err, l.Close())
	}
	d.toStore = d.store.Proxy(l)
	_, err = conn.Exec(ctx, fmt.Sprintf("ALTER CLUSTER SET (archive = 's3://%s/bench', archive_endpoint = '%s')",
		seaweedfs.Bucket, d.toStore.URL))
	return err
}

// archiveLoad prepares a load on a demo with an archive.
type archiveLoad func(context.Context, *archiveSite) (work, error)

func (prepare archiveLoad) prepare(ctx context.Context, s *site, p params) (work, error) {
	conn, err := s.connect(ctx, 0)
	if err != nil {
		return nil, err
	}
	if err := s.demo.openArchive(ctx, conn); err != nil {
		return nil, err
	}
	s.demo.toStore.Impose(seaweedfs.Fault{Delay: p.storeDelay})
	return prepare(ctx, &archiveSite{site: s, p: p, conn: conn, data: archivePayloads(p)})
}

// archiveSite is a demo with an archive, during one load.
type archiveSite struct {
	*site
	p    params
	conn *pgx.Conn // on the first node
	data *payloads
}

const (
	// localBytes is how much of a growing stream stays on the nodes.
	localBytes = 32 << 20
	// archiveTimeout limits each wait for the nodes.
	archiveTimeout = 10 * time.Minute
)

// archivePayloads returns a generator with a pool of data so large that the archive's compression finds hardly any
// repetition among entries.
func archivePayloads(p params) *payloads {
	data := newPayloads(p.size, 1)
	data.chance = randomBytes(64 << 20)
	for rest := data.chance; p.text && len(rest) > 0; {
		n := data.random.IntN
		rest = rest[copy(rest, fmt.Sprintf(`{"order": %d, "article": "A-%d", "quantity": %d, "state": "paid"}, `, n(1e9), n(1e4), n(10))):]
	}
	return data
}

// dataOf returns the data that grow gives an entry.
func (a *archiveSite) dataOf(id int64) []byte {
	size := int64(a.p.size.most)
	return a.data.chance[id*(size+1)%(int64(len(a.data.chance))-size):][:size]
}

// entriesIn returns how many entries grow has to append to reach the given size.
func (a *archiveSite) entriesIn(bytes int64) int64 { return max(1, bytes/max(1, int64(a.p.size.most))) }

// limit sets the local_bytes of a stream.
func (a *archiveSite) limit(ctx context.Context, stream string, bytes int64) error {
	_, err := a.conn.Exec(ctx, fmt.Sprintf("ALTER STREAM %s SET (local_bytes = '%dB')", stream, bytes))
	return err
}

// grow appends to a claimed stream up to entry last. It returns how long it has waited for room on the disks.
func (a *archiveSite) grow(ctx context.Context, stream string, last int64) (waited time.Duration, err error) {
	const pause, diskFull = 100 * time.Millisecond, "53100"
	for {
		var tail int64
		if err := a.conn.QueryRow(ctx, "SELECT coalesce(max(entry_id), 0) FROM "+stream).Scan(&tail); err != nil || tail >= last {
			return waited, err
		}
		rows := pgx.CopyFromSlice(int(min(last-tail, a.entriesIn(copyBytes))), func(i int) ([]any, error) {
			return []any{a.dataOf(tail + 1 + int64(i))}, nil
		})
		_, err := a.conn.CopyFrom(ctx, pgx.Identifier{stream}, []string{"data"}, rows)
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == diskFull && waited < archiveTimeout {
			backoff.Sleep(ctx, pause)
			waited += pause
		} else if err != nil {
			return waited, err
		}
	}
}

// check reads the entries first..last, and compares them with what grow appended.
func (a *archiveSite) check(ctx context.Context, conn *pgx.Conn, stream string, first, last int64) error {
	var id int64
	var data []byte
	query := "SELECT entry_id, data FROM " + stream + " WHERE entry_id BETWEEN $1 AND $2 ORDER BY entry_id"
	rows, _ := conn.Query(ctx, query, first, last) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&id, &data}, func() error {
		if id != first || !bytes.Equal(data, a.dataOf(id)) {
			return fmt.Errorf("entry %d of %s is not the one that was appended", first, stream)
		}
		first++
		return nil
	})
	if err == nil && first <= last {
		return fmt.Errorf("entries %d to %d of %s are missing", first, last, stream)
	}
	return err
}

// evict waits until all entries of a stream are in the archive and on no node.
func (a *archiveSite) evict(ctx context.Context, stream string) error {
	if _, err := a.conn.Exec(ctx, "ALTER STREAM "+stream+" SET (local_retention = '1ms')"); err != nil {
		return err
	}
	if err := a.until(ctx, "SELECT min(first) > max(flush) FROM walle.replicas WHERE stream = '"+stream+"'"); err != nil {
		return err
	}
	_, err := a.conn.Exec(ctx, "ALTER STREAM "+stream+" RESET (local_retention)")
	return err
}

// until repeats a query until it returns true.
func (a *archiveSite) until(ctx context.Context, query string) error {
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	for done := false; ; backoff.Sleep(ctx, 100*time.Millisecond) {
		if err := a.conn.QueryRow(ctx, query).Scan(&done); err != nil {
			return fmt.Errorf("wait for %s: %w", query, err)
		}
		if done {
			return nil
		}
	}
}

// history returns a stream of size --volume, either fully archived or fully local. Later loads reuse the same stream.
func (a *archiveSite) history(ctx context.Context, archived bool) (stream string, err error) {
	key := fmt.Sprint("history", archived, &a.p.volume, &a.p.size, a.p.text)
	if stream, ok := a.filled[key]; ok {
		return stream, nil
	}
	if stream, err = a.claimed(ctx, a.conn); err != nil {
		return "", err
	}
	a.filled[key] = stream
	if archived {
		return stream, a.growArchived(ctx, stream, a.entriesIn(int64(a.p.volume)))
	}
	_, err = a.grow(ctx, stream, a.entriesIn(int64(a.p.volume)))
	return stream, err
}

// growArchived is like grow, but leaves no entry on the nodes.
func (a *archiveSite) growArchived(ctx context.Context, stream string, last int64) error {
	if err := a.limit(ctx, stream, localBytes); err != nil {
		return err
	}
	if _, err := a.grow(ctx, stream, last); err != nil {
		return err
	}
	return a.evict(ctx, stream)
}
