package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/tools/longtest"
)

// The markers repeat themselves, so that a search in a compressed file misses them.
const (
	trimmedKey     = "key-key-key-key-key-key-key-key-7"
	trimmedIndexed = "Aba Aba Aba Aba Aba Aba Aba Aba" // the least value, and no longer than a summary keeps
	trimmedData    = "note note note note note note note"
	trimmedError   = "no mail for aba.aba.aba.aba.aba.aba"
	droppedData    = "gone gone gone gone gone gone"
	keptData       = "kept kept kept kept kept kept kept"
)

// hashed returns the bytes that an index has of a value's hash, as unpackIndex gives them.
func hashed(value string) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(segment.HashOf([]byte(value))))[:5])
}

// TestPurge_Slow fails if any file of a node, the archive or a pruned backup has a trace of trimmed or dropped entries.
func TestPurge_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := newErasure(t)
	c.fillWithMarkers()
	before := c.stopAndRead()
	before.want(t, trimmedData, "archive", "backup", "blob", "journal")
	before.want(t, trimmedKey, "archive", "backup", "blob", "journal")
	before.want(t, trimmedIndexed, "archive", "backup", "blob", "index", "journal")
	before.want(t, trimmedError, "backup", "blob", "journal")
	before.want(t, droppedData, "backup", "blob", "index", "journal")
	before.want(t, hashed(trimmedKey), "index")
	before.want(t, hashed(trimmedIndexed), "index")

	c.start()
	stopLoad := c.load("people", "('busy', 'Zoe', '"+keptData+"')")
	execute(t, c.walle, "TRIM STREAM people TO 11 FORCE", "DROP STREAM dropped", "VACUUM FULL")
	appended := stopLoad()
	c.await(c.walle, "SELECT count(*) FROM people WHERE customer = 'busy'", fmt.Sprint(appended))
	c.await(c.walle, "SELECT count(*), min(entry_id) FROM people WHERE name < 'C'", "2000,11")
	c.await(c.walle, "SELECT entry_id FROM people WHERE customer = 'c1' AND name = 'Ben'", "11")
	c.await(c.walle, "RECEIVE entry_id FROM mailer LIMIT 1 WAIT '1min'", "11")
	c.run(`walle backup --prune --keep 0 "$BACKUP"`)
	c.eventually("the archive keeps trimmed entries", func() bool { return c.run(`find "$ARCHIVE" -path '*/entries/*' -type f`) == "" })

	after := c.stopAndRead()
	for _, marker := range []string{trimmedData, trimmedKey, trimmedIndexed, trimmedError, droppedData, hashed(trimmedKey), hashed(trimmedIndexed)} {
		after.want(t, marker)
	}
	delete(after, "journal") // it has what was appended since
	after.want(t, keptData, "backup", "blob")
}

// TestPurgeInsideFiles_Slow is TestPurge_Slow for a trim in the middle of an archived object and of a backup's file.
func TestPurgeInsideFiles_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := newErasure(t)
	execute(t, c.walle, "ALTER CLUSTER SET (archive = '"+c.archive+"', archive_delete_after = '1s')",
		"CREATE STREAM notes (note text) WITH (writers = 'any', local_retention = '1s')",
		"INSERT INTO notes SELECT CASE WHEN i <= 100 THEN '"+trimmedData+"' ELSE '"+keptData+"' END FROM generate_series(1, 200) i")
	c.await(c.walle, "SELECT first_local_entry_id FROM walle.streams WHERE name = 'notes'", "201")
	c.run(`walle backup "$BACKUP"`)
	c.stopAndRead()
	readRemains(t, c.archive, c.backup).want(t, trimmedData, "archive", "backup")

	c.start()
	execute(t, c.walle, "TRIM STREAM notes TO 101", "VACUUM FULL")
	c.run(`walle backup --prune --keep 0 "$BACKUP"`)
	c.eventually("the archive keeps trimmed entries", func() bool { return !strings.Contains(c.run(`ls "$ARCHIVE"/*/entries/*`), "001-200-") })
	c.stopAndRead().want(t, trimmedData)

	c.start()
	c.run(`walle restore "$ARCHIVE" --stream notes --as from_archive && walle restore "$BACKUP" --stream notes --as from_backup`)
	for _, stream := range []string{"notes", "from_archive", "from_backup"} {
		c.await(c.walle, "SELECT count(*), min(entry_id) FROM "+stream+" WHERE note = '"+keptData+"'", "100,101")
	}
}

// fillWithMarkers makes a stream whose first ten entries share their files with later ones, and another to drop.
// Five of the ten are evicted.
func (c *erasure) fillWithMarkers() {
	const insertMarkers = "INSERT INTO people SELECT '" + trimmedKey + "', '" + trimmedIndexed + "', '" + trimmedData + "' FROM generate_series(1, 5)"
	execute(c.t, c.walle, "ALTER CLUSTER SET (archive = '"+c.archive+"', archive_delete_after = '1s')",
		"CREATE STREAM people (customer text, name text, note text) WITH (key = 'customer', writers = 'any', expiring_keys, local_retention = '1s')",
		"CREATE INDEX ON people (name)", "CREATE CONSUMER mailer ON people WITH (readers = 'any')",
		"CREATE STREAM dropped (note text) WITH (writers = 'any')", "CREATE INDEX ON dropped (note)",
		"INSERT INTO dropped SELECT '"+droppedData+"' FROM generate_series(1, 2000)", insertMarkers)
	c.await(c.walle, "SELECT first_local_entry_id FROM walle.streams WHERE name = 'people'", "6")
	execute(c.t, c.walle, "ALTER STREAM people SET (local_retention = '1h')", insertMarkers)
	receive := func() string {
		return " CONSUMER mailer RECEIPTS '{" + c.query(c.walle, "RECEIVE delivery.receipt FROM mailer LIMIT 1 WAIT '1min'") + "}'"
	}
	execute(c.t, c.walle, "PARK"+receive()+" ERROR '"+trimmedError+"'")
	c.run(`walle backup "$BACKUP"`)
	execute(c.t, c.walle, "RETRY CONSUMER mailer PARKED ALL")
	for range 10 {
		execute(c.t, c.walle, "ACK"+receive())
	}
	execute(c.t, c.walle, "INSERT INTO people SELECT 'c' || i, 'Ben', '"+keptData+"' FROM generate_series(1, 2000) i")
	c.eventually("the indexes are not built", func() bool {
		return strings.Count(c.run(`find `+c.nodes[0].data+`/keys -name '*-0-0000000000000000-20[01]0-*'`), "\n") == 3
	})
}

// load appends a row to a stream again and again, until stop or the first error. stop counts the acknowledged ones.
func (c *erasure) load(stream, row string) (stop func() int) {
	conn, appended := c.nodes[0].dial(c.t), 0
	ctx, cancel := context.WithCancel(c.t.Context())
	var loading sync.WaitGroup
	loading.Go(func() {
		for ; ctx.Err() == nil; <-time.After(2 * time.Millisecond) {
			if _, err := conn.Exec(c.t.Context(), "INSERT INTO "+stream+" VALUES "+row); err != nil {
				return
			}
			appended++
		}
	})
	return func() int {
		cancel()
		loading.Wait()
		return appended
	}
}

// TestKillsDuringPurges_Slow kills a node in each step of a purge. It has the only replica, so nothing hides a loss.
func TestKillsDuringPurges_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := &erasure{t: t, nodes: nodes(t, 1), backup: t.TempDir(), archive: t.TempDir()}
	c.start()
	execute(t, c.walle, "CREATE STREAM kept (round int) WITH (writers = 'any', lease = '500ms')")
	steps := []string{"overwriting the journal", "compacting tables", "rewriting files"}
	for round := range longtest.Or(3, 30) {
		stopLoad, purger := c.load("kept", fmt.Sprintf("(%d)", round)), c.nodes[0].dial(t)
		c.await(c.walle, fmt.Sprint("SELECT count(*) > 0 FROM kept WHERE round = ", round), "t")
		var purging sync.WaitGroup
		purging.Go(func() {
			for i := 0; !purger.IsClosed(); i = (i + 1) % 5 {
				_, _ = purger.Exec(t.Context(), []string{"CREATE STREAM IF NOT EXISTS dropped WITH (writers = 'any')",
					"INSERT INTO dropped VALUES ('" + droppedData + "')", "VACUUM FULL", "DROP STREAM dropped", "VACUUM FULL"}[i])
			}
		})
		for step, end := steps[round%len(steps)], time.Now().Add(patience); c.query(c.walle, "SELECT step FROM walle.purges") != step; {
			<-time.After(time.Millisecond)
			if time.Now().After(end) {
				t.Errorf("no purge is %s", step)
				break
			}
		}
		<-time.After(rand.N(2 * time.Millisecond))
		c.running[0].kill()
		appended := stopLoad()
		purging.Wait()
		c.running = nil
		c.start()
		c.await(c.walle, fmt.Sprintf("SELECT count(*) - %d IN (0, 1) FROM kept WHERE round = %d", appended, round), "t")
	}
	execute(t, c.walle, "DROP STREAM IF EXISTS dropped", "VACUUM FULL")
	c.stopAndRead().want(t, droppedData)
}
