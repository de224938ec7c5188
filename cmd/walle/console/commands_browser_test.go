//go:build browser

package console

import "strings"

// The entries of a service must show as commands and snapshots, but in hexadecimal and on other streams as they are stored.
func testCommands(u user) {
	const entries = ` (data) VALUES ('\xff01'::bytea || 'reserve'::bytea), ('\xff02'::bytea || 'reserve'::bytea || '\x00f8'::bytea ||
		'{"seat":12}'::bytea), ('\xfc010203040506070878'), ('\xff036100fd00000000000000070000000000000002'), ('text')`
	u.sql("SET walle_client.service = 'seats'", "CREATE STREAM seats WITH (service = 'seats')", "CLAIM STREAM seats",
		"INSERT INTO seats"+entries, "RELEASE STREAM seats", "CREATE STREAM photos WITH (writers = 'any')", "INSERT INTO photos"+entries)
	u.open("/stream", "stream", "seats")
	want := []string{"5|text", "4|snapshot end, up to entry 2 ", "3|snapshot part ", `2|reserve {"seat": 12}`, "1|enables reserve "}
	u.until(`%s.join("\n") == %q`, shownRows, strings.Join(want, "\n"))
	u.look("commands")
	u.open("/stream", "stream", "seats", "view", "hex")
	u.see(`[data-key="3"]`, "fc 01 02")
	u.open("/stream", "stream", "photos")
	u.see(`[data-key="2"]`, `\xff\x02reserve`)
	u.sql("DROP STREAM seats", "DROP STREAM photos")
}
