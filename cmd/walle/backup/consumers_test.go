package backup

import "testing"

// TestConsumers fails if a restored consumer would skip an entry, or has lost its options.
func TestConsumers(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.exec("CREATE ROLE anna", `CREATE CONSUMER "it's" ON s WITH (hold, lease = '2s', max_lease = '3s')`,
		`ALTER CONSUMER "it's" OWNER TO anna`, "CREATE CONSUMER lost ON s", "CREATE CONSUMER back ON s FROM END",
		`CLAIM CONSUMER "it's"`, `ACK CONSUMER "it's" TO 4`, "TRIM STREAM s TO 3", "ALTER STREAM s SET (retention = '1h')")
	err := n.newRun(during(dir, "put", streamsPrefix, func() {
		n.exec(`ACK CONSUMER "it's" TO 6`, "ALTER CONSUMER back RESTART FROM 8")
	})).backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	between := now()
	n.fill("s", 5)
	n.exec(`ACK CONSUMER "it's" TO 14`, "CREATE CONSUMER late ON s")
	n.backup(dir)

	const positions = "SELECT name, entry_id, state FROM walle.consumers"
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "copy"), `"late" of stream "copy" is left out`)
	n.exec("DROP STREAM copy", "DROP STREAM s CASCADE")
	wantSays(t, n.restore(dir, "--until", between), `"lost" of stream "s" is lost`)
	n.want(positions, "back 7 idle, it's 4 idle, lost 0 lost")

	n.exec("DROP STREAM s CASCADE")
	n.restore(dir, "--stream", "s", "--until", "10")
	n.want(positions, "back 7 idle, it's 10 idle, late 2 idle, lost 0 lost")

	n.exec("DROP STREAM s CASCADE")
	n.restore(dir)
	n.want("SELECT retention_ms FROM walle.streams", "3600000")
	n.exec(`DROP CONSUMER "it's"`) // as if the restore had been interrupted
	n.restore(dir)
	n.want("SELECT entry_id, owner, lease_ms, max_lease_ms FROM walle.consumers WHERE hold", "14 anna 2000 3000")
}
