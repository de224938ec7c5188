// Package example runs several instances of a service from examples/, and uses it as a set of registers. It is a violation
// if an acknowledged write is lost, a read is stale, or a refused write takes effect.
//
// To test it, as root: LONG_TESTS=1 go test -run TestPlantedFaults_Slow/kv ./tools/nemesis
package example

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/walle-log/walle/tools/rig"
)

// An Example describes a service. It is in examples/NAME, and has the stream NAME.
type Example struct {
	name       string
	partitions int // if not 0, it is examples/kv with that many streams
	// If not 0, the number of instances, two of which hold each partition; otherwise three instances hold all.
	peers         int
	snapshotBytes string // small, so that the log is trimmed often

	put   func(key, value string) request
	get   func(key string) request
	value func(body string) string // extracts the value from the answer to get; empty if the key has none

	setUp  []request // requests that prepare the service; they may be repeated
	chores []request // the leader gets them in turn, one every few seconds
	check  *request  // every instance must answer this request with the constant intact

	// Mutant lets an instance answer reads from a state that may be out of date.
	Mutant *rig.Patch
}

type request struct{ method, path, body string }

const intact = `[["ok"]]`

// KV is the key-value store.
var KV = Example{
	name:          "kv",
	snapshotBytes: "4000",
	put:           func(key, value string) request { return request{"PUT", "/" + key, value} },
	get:           func(key string) request { return request{"GET", "/" + key, ""} },
	value:         func(body string) string { return body },
	// With this patch, a leader ignores the end of its lease, and goes on until it hears of its successor.
	Mutant: &rig.Patch{File: "client/claim.go", Edits: map[string]string{
		"return max(c.leaseEnd()-now(), 0)": "return time.Hour",
		"func() { c.end(errExpired) }":      "func() {}",
	}},
}

// Partitioned returns the key-value store with partitions.
func Partitioned() Example {
	e := KV
	e.name, e.partitions, e.snapshotBytes = "partitions", 24, "1000"
	return e
}

// program returns the example's directory, the flags that select its streams, and some of those streams.
func (e Example) program() (dir string, flags, streams []string) {
	if e.partitions == 0 {
		return "examples/" + e.name, nil, []string{e.name}
	}
	for i := range 3 { // only three, or most faults that pick a stream would hit this workload
		streams = append(streams, e.stream(i))
	}
	return "examples/kv", []string{"-stream", e.name, "-partitions", fmt.Sprint(e.partitions)}, streams
}

func (e Example) stream(partition int) string {
	return fmt.Sprintf("%s_%d_of_%d", e.name, partition+1, e.partitions)
}

// SQLite is the replicated SQLite.
var SQLite = Example{
	name:          "sqlite",
	snapshotBytes: "2000000",
	put: func(key, value string) request {
		return sql("/exec", "REPLACE INTO kv VALUES (?1, ?2, randomblob(abs(random() % 300)))", key, value)
	},
	get:   func(key string) request { return sql("/query", "SELECT value FROM kv WHERE key = ?1", key) },
	value: func(body string) string { return strings.Trim(body, `[]"`) },
	setUp: []request{sql("/exec", "CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT, padding BLOB)")},
	chores: []request{
		sql("/exec", "CREATE INDEX IF NOT EXISTS by_value ON kv (value)"),
		sql("/exec", "CREATE TABLE IF NOT EXISTS large AS SELECT randomblob(17000000)"), // too large for one group
		sql("/exec", "DROP TABLE IF EXISTS large; VACUUM"),
		sql("/exec", "DROP INDEX IF EXISTS by_value"),
		sql("/exec", "DROP TABLE IF EXISTS large; VACUUM"),
		sql("/exec", "BEGIN; DELETE FROM kv; ROLLBACK"),
	},
	check:  new(sql("/query", "PRAGMA integrity_check")),
	Mutant: &rig.Patch{File: "examples/sqlite/http.go", Edits: map[string]string{`!r.URL.Query().Has("stale")`: "false"}},
}

func sql(path, script string, args ...string) request {
	return request{"POST", path + "?" + url.Values{"arg": args}.Encode(), script}
}
