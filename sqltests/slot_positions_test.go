package sqltests_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// testSums: a program that confirms or stores a message's position plus its length goes on with its next entry.
func testSums(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	appendEach(t, writer, "sums", 40, 50, 60, 70, 80, 90)
	r := newReplica(t, c.DSN(2))
	r.create("sums", false)
	r.must(r.start("sums", "sums", 0))
	sums := r.sumsUpTo(9)
	r.end = sums["C2"]
	r.stop()
	r.must(r.start("sums", "sums", 0))
	r.receives("3 n=30")
	r.sumsUpTo(6)
	r.end = sums["I3"]
	r.stop()
	for _, from := range [][2]string{{"I3", "3 n=30"}, {"C4", "5 n=50"}} {
		r.must(r.start("sums", "sums", sums[from[0]]))
		r.receives(from[1])
		r.end = 0
		r.stop()
	}
}

// sumsUpTo receives transactions, and returns the sums of their messages by type and number, such as C1.
func (r *replica) sumsUpTo(transactions int) map[string]pglogrepl.LSN {
	sums := make(map[string]pglogrepl.LSN)
	for n := 1; n <= transactions; {
		xlog, err := r.message()
		r.must(err)
		sums[fmt.Sprintf("%c%d", xlog.WALData[0], n)] = xlog.WALStart + pglogrepl.LSN(len(xlog.WALData))
		if xlog.WALData[0] == 'C' {
			n++
		}
	}
	return sums
}

// testStoredPositions: the positions that subscribers of release 0.3 have stored keep their meaning, on a consumer as
// that release created it, and the sum of such a position passes no entry.
func testStoredPositions(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	mustExec(t, writer, "INSERT INTO stored VALUES (40)", "CREATE CONSUMER stored ON stored",
		"CLAIM CONSUMER stored", "ACK CONSUMER stored TO 1", "RELEASE CONSUMER stored")
	r := newReplica(t, c.DSN(2))
	for _, stored := range []struct {
		what string
		at   pglogrepl.LSN
		next int
	}{
		{"none", 0, 2}, {"the slot's first", 0xF, 2}, {"a row", 0x30, 3}, {"a commit", 0x38, 3}, {"an end", 0x2F, 3},
		{"an end plus 1", 0x40, 4}, {"a commit plus 1", 0x39, 4}, {"a row plus its length", 0x20 + 69, 2},
	} {
		r.must(r.start("stored", "stored", stored.at))
		row, err := r.next()
		if want := fmt.Sprintf("%d n=%[1]d0", stored.next); row != want || int(r.end) != stored.next*16+15 {
			t.Errorf("from %s: %q, which ends at %v (%v); want %q", stored.what, row, r.end, err, want)
		}
		r.end = 0
		r.stop()
	}
}

// testGroups: an append is one transaction, also if it fills many pages. A subscriber that has stored a position within
// it, as release 0.10 sent them, gets the rest.
func testGroups(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	const last = 50000
	mustExec(t, writer, fmt.Sprintf("INSERT INTO groups SELECT 10 * generate_series(4, %d)", last),
		"INSERT INTO groups VALUES (1), (2)")
	var rows []string
	for id := 4; id <= last; id++ {
		rows = append(rows, fmt.Sprintf("%d n=%[1]d0", id))
	}
	r := newReplica(t, c.DSN(2))
	r.create("groups", false)
	r.must(r.start("groups", "groups", 0))
	r.receives("1 n=10", "2 n=20", "3 n=30", strings.Join(rows, ", "))
	r.end += 1 + 21 // the sum of a row of the next transaction confirms no half of this one
	r.stop()
	r.must(r.start("groups", "groups", 0))
	if got, err := r.next(); got != strings.Join(rows, ", ") {
		t.Fatalf("after a sum: %.50s (%v)", got, err)
	}
	r.end = 0
	r.stop()
	r.must(r.start("groups", "groups", (last-2)*16+15))
	r.receives("49999 n=499990, 50000 n=500000", "50001 n=1, 50002 n=2")
}

// testBookmark: a slot skips nothing for a position of pg_current_wal_lsn(), at the start or in feedback.
func testBookmark(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	r := newReplica(t, c.DSN(2))
	r.create("bookmark", false)
	r.must(r.start("bookmark", "bookmark", 0))
	r.receives("1 n=10")
	r.stop()
	current, err := pglogrepl.ParseLSN(texts(t, writer, "SELECT pg_current_wal_lsn()::text")[0])
	r.must(err)
	for range 2 {
		r.must(r.start("bookmark", "bookmark", current))
		r.receives("2 n=20", "3 n=30")
		r.end = current
		r.stop()
	}
}

// testCommitPlusOne: a program that confirms one beyond a commit, with later entries on their way, goes on with the next.
func testCommitPlusOne(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	appendEach(t, writer, "plus", 40, 50)
	r := newReplica(t, c.DSN(2))
	r.create("plus", false)
	r.must(r.start("plus", "plus", 0))
	r.sumsUpTo(5)
	r.end = 0x38 + 1
	r.stop()
	r.must(r.start("plus", "plus", 0))
	r.receives("4 n=40")
}

// testEarlierPosition: a program that asks for the same position at each start, like pg_recvlogical --startpos, goes on
// at its slot. A subscription gets its entries again, unless they are trimmed or a statement has skipped them.
func testEarlierPosition(t *testing.T, c *sqltests.Cluster, writer *pgx.Conn) {
	appendEach(t, writer, "earlier", 40, 50, 60)
	r := newReplica(t, c.DSN(2))
	goesOn := func(from pglogrepl.LSN, rows ...string) {
		t.Helper()
		r.must(r.start("earlier", "earlier", from))
		r.receives(rows...)
		r.stop()
	}
	r.create("earlier", false)
	goesOn(0, "1 n=10", "2 n=20")
	goesOn(0x1F, "3 n=30")

	r.must(r.exec("SELECT set_config('search_path', '', false); SET extra_float_digits = 3")) // as PostgreSQL does
	r.must(r.start("earlier", "earlier", 0x2F))
	r.end = 0
	r.stop()
	goesOn(0x1F, "2 n=20") // from an even older backup
	mustExec(t, writer, "SELECT pg_replication_slot_advance('earlier', '0/4F')")
	goesOn(0x2F, "5 n=50")
	mustExec(t, writer, "TRIM STREAM earlier TO 4")
	goesOn(0x1F, "6 n=60")

	mustExec(t, writer, "ALTER CONSUMER earlier RESTART FROM 5")
	for range 2 {
		r.must(r.start("earlier", "earlier", 0x3F))
		r.receives("5 n=50")
		r.end = 0
		r.stop()
	}
}

// TestSlotLag_Slow fails where PostgreSQL's usual query says that a slot has caught up although it is behind, or never says
// so. It needs a cluster without other slots.
func TestSlotLag_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	conn := numbers(t, c, "long")
	want := func(lags string, statements ...string) {
		t.Helper()
		mustExec(t, conn, statements...)
		got := texts(t, conn, `SELECT slot_name || CASE WHEN confirmed_flush_lsn >= pg_current_wal_lsn() THEN '=' ELSE '<' END
			FROM pg_replication_slots ORDER BY slot_name`)
		if strings.Join(got, " ") != lags {
			t.Errorf("after %q: %s, want %s", statements, got, lags)
		}
	}
	create := func(slot string, temporary bool) string {
		return fmt.Sprintf("SELECT pg_create_logical_replication_slot('%s', 'test_decoding', %t)", slot, temporary)
	}
	read := func(slot string) string {
		return fmt.Sprintf("SELECT count(*) FROM pg_logical_slot_get_changes('%s', pg_current_wal_lsn(), NULL)", slot)
	}
	waitFor(t, conn, "0/0", "SELECT pg_current_wal_lsn()::text")
	want("long<", create("long", false))
	want("long<", "SELECT count(*) FROM pg_logical_slot_get_changes('long', NULL, 1)")
	waitFor(t, conn, "32", "SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), confirmed_flush_lsn)::text FROM pg_replication_slots")
	want("long=", read("long"))
	waitFor(t, conn, "0", "SELECT (pg_current_wal_lsn() - confirmed_flush_lsn)::text FROM pg_replication_slots")
	want("long< short<", "CREATE STREAM short (n int)", "CLAIM STREAM short", create("short", true))
	want("long= short=", read("short"))
	want("long= short<", "INSERT INTO short VALUES (1)")
	want("long< short<", "INSERT INTO long VALUES (40)")
	want("long= short=", read("long"), read("short"))
	want("long< short<", "DROP STREAM long CASCADE")
}
