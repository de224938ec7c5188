package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
)

// Marked appends must pass the quota, but only under a claim, and only a few until they are trimmed.
func TestOverdraft(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		leader, other := fillQuota(t)
		exec(t, other, "ALTER ROLE tenant SET max_stored_bytes = 0")
		const reference = "INSERT INTO log VALUES (repeat('x', 65600)::bytea)"
		exec(t, leader, "BEGIN", "SET LOCAL walle_client.frees_space = on", reference, "COMMIT")
		refused(t, leader, "INSERT INTO log VALUES ('x')", "53100")

		exec(t, leader, "SET walle_client.frees_space = on")
		refused(t, leader, "INSERT INTO plain VALUES ('x')", "53100")
		exec(t, leader, reference, reference, reference, "RELEASE STREAM log", "CLAIM STREAM log")
		refused(t, leader, reference, "53100")
		exec(t, other, "TRIM STREAM log TO 2002", "SELECT pg_sleep(1)")
		exec(t, leader, reference)
		refused(t, leader, reference, "53100")
	})
}
