package pgfront_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
)

// Whatever waits on a stream, or reads it for long, must go on when all its replicas have moved: on the node that has
// left, and on one that never had a replica.
func TestSessionsOutliveMove(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		ctx, writer := t.Context(), s.connect(1)
		exec(t, writer, "CREATE STREAM s WITH (members = '{n1}')", "CLAIM STREAM s",
			"INSERT INTO s (data) SELECT convert_to(repeat('x', 1000), 'UTF8') FROM generate_series(1, 3000)")
		var readers []*pgx.Conn
		for _, node := range []int{0, 2} {
			conn := s.connect(node)
			eventually(t, conn, "3000", "SELECT count(*)::text FROM s")
			readers = append(readers, conn)
			exec(t, conn, "LISTEN s", "BEGIN", "DECLARE old CURSOR FOR SELECT data FROM s", "FETCH 1 FROM old",
				"DECLARE new CURSOR FOR SELECT entry_id FROM tail('s', 3000)", "FETCH 1 FROM new")
		}
		rival, claimed := s.connect(2), make(chan string, 1)
		go func() { claimed <- run(rival, "CLAIM STREAM s") }()

		exec(t, writer, "ALTER STREAM s SET (members = '{n2}')")
		eventually(t, writer, "0", "SELECT count(*)::text FROM walle.changes")
		exec(t, writer, "INSERT INTO s VALUES ('after')", "RELEASE STREAM s")

		for _, conn := range readers {
			if tag, err := conn.Exec(ctx, "FETCH ALL FROM old"); err != nil || tag.RowsAffected() != 2999 {
				t.Fatalf("the cursor: %v, %v", tag, err)
			}
			for got := int64(0); got == 0; {
				tag, err := conn.Exec(ctx, "FETCH 1 FROM new")
				got = tag.RowsAffected()
				if err != nil {
					t.Fatalf("the follower: %v", err)
				}
			}
			exec(t, conn, "COMMIT")
			if n, err := conn.WaitForNotification(ctx); err != nil || n.Payload != "3001" {
				t.Fatalf("the listener: %+v, %v", n, err)
			}
		}
		<-claimed
		exec(t, rival, "INSERT INTO s VALUES ('next')")
	})
}
