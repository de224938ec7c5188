package logical

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/tools/fuzztest"
)

// commands are texts as real clients send them, and bad ones, with what they mean or their SQLSTATE.
var commands = [][2]string{
	{" identify_system;", "IDENTIFY_SYSTEM {}"},
	{`CREATE_REPLICATION_SLOT "s" LOGICAL pgoutput (SNAPSHOT 'use')`, "CREATE_REPLICATION_SLOT {s pgoutput false true}"},
	{`CREATE_REPLICATION_SLOT "s" LOGICAL "p" ( TWO_PHASE, FAILOVER, SNAPSHOT 'nothing')`, "CREATE_REPLICATION_SLOT {s p false false}"},
	{`CREATE_REPLICATION_SLOT S TEMPORARY LOGICAL p USE_SNAPSHOT TWO_PHASE`, "CREATE_REPLICATION_SLOT {s p true true}"},
	{`ALTER_REPLICATION_SLOT s ( FAILOVER true, TWO_PHASE false );`, "ALTER_REPLICATION_SLOT {s}"},
	{`DROP_REPLICATION_SLOT "a""b" WAIT`, `DROP_REPLICATION_SLOT {a"b true}`},
	{`START_REPLICATION SLOT "s" LOGICAL 1/2aF ("proto_version" '1', names '"o''r"', binary)`,
		`START_REPLICATION {s 1/2AF [{proto_version 1} {names "o'r"} {binary }]}`},
	{"SELECT 'start_replication", "SQL"},
	{`"identify_system"`, "SQL"},
	{"'", "SQL"},
	{"", "SQL"},
	{"CREATE_REPLICATION_SLOT s LOGICAL p NOEXPORT_SNAPSHOT", "CREATE_REPLICATION_SLOT {s p false false}"},
	{"CREATE_REPLICATION_SLOT s LOGICAL p EXPORT_SNAPSHOT", "0A000"},
	{"CREATE_REPLICATION_SLOT s LOGICAL p (SNAPSHOT 'export')", "0A000"},
	{"START_REPLICATION 0/0 TIMELINE 1", "0A000"},
	{"START_REPLICATION SLOT s PHYSICAL 0/0", "0A000"},
	{"CREATE_REPLICATION_SLOT s PHYSICAL RESERVE_WAL", "0A000"},
	{"BASE_BACKUP (LABEL 'x')", "0A000"},
	{"START_REPLICATION SLOT s LOGICAL 17", "42601"},
	{"START_REPLICATION SLOT s LOGICAL 0/100000000", "42601"},
	{"START_REPLICATION SLOT s LOGICAL 0/0 (a 'b", "42601"},
	{"START_REPLICATION SLOT s LOGICAL 0/0 (a,", "42601"},
	{"IDENTIFY_SYSTEM; SELECT 1", "42601"},
	{"DROP_REPLICATION_SLOT", "42601"},
	{"CREATE_REPLICATION_SLOT s LOGICAL p (RESERVE_WAL)", "42601"},
	{"CREATE_REPLICATION_SLOT s LOGICAL p (SNAPSHOT 'now')", "22023"},
	{"ALTER_REPLICATION_SLOT s (FAILOVER perhaps)", "22023"},
}

func codeOf(err error) string { return err.(*pgerror.Error).Code }

// TestParse fails where a command is misread, a bad one accepted, or SQL taken for a command.
func TestParse(t *testing.T) {
	for _, c := range commands {
		got := "SQL"
		if cmd, err := Parse(c[0]); err != nil {
			got = codeOf(err)
		} else if cmd != nil {
			got = fmt.Sprintf("%s %v", cmd.Tag(), cmd)
		}
		if got != c[1] {
			t.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
}

// FuzzParse fails where a text makes the parser panic or hang, or gives both a command and an error.
func FuzzParse(tf *testing.F) {
	f := fuzztest.Varied(tf)
	for _, c := range commands {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		cmd, err := Parse(text)
		if err != nil && (cmd != nil || codeOf(err) == "") {
			t.Errorf("%q: %v and %v", text, cmd, err)
		}
		if start, ok := cmd.(Start); ok {
			_, _ = NewPlugin(PgOutput, start.Options, nil)
		}
	})
}

// TestOptions fails where a plugin takes another stream than its options name, or accepts what it does not understand.
func TestOptions(t *testing.T) {
	for _, c := range [][2]string{
		{`pgoutput (proto_version '4', publication_names 'Orders', streaming 'parallel', origin 'none')`, "orders"},
		{`pgoutput (proto_version '1', publication_names '"A, b" , "A, b"', messages 'true')`, "A, b"},
		{`pgoutput (proto_version '1', publication_names 'a,b')`, "0A000"},
		{`pgoutput (proto_version '1', publication_names 'a b')`, "22023"},
		{`pgoutput (proto_version '1', publication_names '')`, "22023"},
		{`pgoutput (proto_version '5', publication_names 'a')`, "22023"},
		{`pgoutput (proto_version '1', publication_names 'a', binary 'maybe')`, "22023"},
		{`pgoutput (proto_version '1', publication_names 'a', publication_names 'b')`, "42601"},
		{`pgoutput (proto_version '1')`, "22023"},
		{`pgoutput (publication_names 'a')`, "22023"},
		{`test_decoding ("include-xids" '0')`, ""},
		{`test_decoding (proto_version '1')`, "22023"},
		{`wal2json (a)`, "42704"},
	} {
		name, options, _ := strings.Cut(c[0], " ")
		cmd, err := Parse("START_REPLICATION SLOT s LOGICAL 0/0 " + options)
		if err != nil {
			t.Fatal(err)
		}
		plugin, err := NewPlugin(name, cmd.(Start).Options, datum.NewCodec(datum.DefaultStyle(), nil))
		if err != nil && codeOf(err) != c[1] || err == nil && plugin.Publication() != c[1] {
			t.Errorf("%s: %+v, %v, want %s", c[0], plugin, err, c[1])
		}
	}
}
