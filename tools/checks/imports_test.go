package checks

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// layers may import only those before them.
var layers = []string{"internal", "certs", "replication", "engine", "catalog", "query", "archive", "keys", "sequencer", "commit", "consumer", "control", "monitor", "pgfront", "server", "failover", "cmd"}

// forTests are the packages beside the layers that the product's tests may import.
var forTests = []string{"sqltests", "sqltests/installed", "tools/fuzztest", "tools/longtest", "tools/partitiontest", "tools/rig/pgrig"}

// homes are the only packages that may know a library.
var homes = map[string][]string{
	"google.golang.org/grpc":                  {"replication/grpcnet", "cmd"},
	"google.golang.org/protobuf":              {"replication/grpcnet", "query", "pgfront"}, // pg_query's trees are messages
	"github.com/cockroachdb/pebble":           {"engine", "archive/place", "server", "cmd", "examples/kv"},
	"github.com/pganalyze/pg_query_go":        {"query", "pgfront"},
	"github.com/jackc/pgerrcode":              {"query", "pgfront"},
	"github.com/jackc/pgproto3":               {"pgfront"},
	"github.com/jackc/pgx":                    {"query", "pgfront", "client", "internal/pghost", "internal/slt", "failover", "cmd", "sqltests", "tools", "examples"},
	"github.com/spf13/cobra":                  {"cmd"},
	"github.com/cockroachdb/datadriven":       {}, // tests only, as are the next
	"github.com/anishathalye/porcupine":       {"tools"},
	"github.com/prometheus/client_golang":     {"server", "monitor", "failover/supervisor", "cmd/walle/outbox"},
	"github.com/HdrHistogram/hdrhistogram-go": {"cmd", "tools"},
	"github.com/klauspost/compress":           {"archive/object", "cmd/walle/load", "cmd/walle/backup", "failover/ledger"},
	"github.com/aws":                          {"archive/place", "internal/seaweedfs"},
	"github.com/jackc/pglogrepl":              {}, // tests only
	"github.com/johannesboyne/gofakes3":       {}, // tests only
	"gonum.org/v1/plot":                       {"cmd/walle/bench"},
}

// TestImportDirection fails where a package imports one to its left, so that a layer would call back.
func TestImportDirection(t *testing.T) {
	for _, f := range goFiles(t) {
		from := layer(f.dir())
		for _, p := range f.imports() {
			own, ok := strings.CutPrefix(p, module+"/")
			if !ok {
				continue
			}
			to := layer(own)
			switch {
			case from >= 0 && to > from:
				t.Errorf("%s imports %s: imports go %s", f.name, p, strings.Join(layers, " <- "))
			case (under(f.dir(), "cmd") || under(f.dir(), "failover")) && under(own, "client"):
			case under(f.dir(), "failover") && to > 0 && to < from && own != "engine/clock":
				t.Errorf("%s imports %s: failover is a client, and reaches the nodes through SQL", f.name, p)
			case to == layer("query") && from > to && from < layer("pgfront"):
				t.Errorf("%s imports %s: the node knows no SQL", f.name, p)
			case from >= 0 && to < 0 && !(f.test() && slices.Contains(forTests, own)):
				t.Errorf("%s imports %s, which is not of the product", f.name, p)
			case from < 0 && to >= 0 && under(f.dir(), "sqltests") && !under(own, "internal"):
				t.Errorf("%s imports %s: SQL tests see what a client sees", f.name, p)
			}
		}
	}
}

// TestClientImports fails where the client would make its users build more than pgx, or need a C compiler.
func TestClientImports(t *testing.T) {
	// Package client imports pghost and statelog, and clienttest also the others in internal.
	light := []string{"client", "client/clienttest", "internal/launch", "internal/pghost", "internal/port", "internal/statelog"}
	for _, f := range goFiles(t) {
		if !slices.Contains(light, f.dir()) || f.test() {
			continue
		}
		for _, p := range f.imports() {
			host, _, _ := strings.Cut(p, "/")
			standard := !strings.Contains(host, ".") && p != "C"
			own := strings.TrimPrefix(p, module+"/")
			helper := own == "internal/pghost" || own == "internal/statelog" || f.dir() != "client" && slices.Contains(light, own)
			if !standard && !helper && !under(p, "github.com/jackc/pgx/v5") {
				t.Errorf("%s imports %s: the client needs only pgx and the standard library", f.name, p)
			}
		}
	}
}

// TestNoRowsDecodedByOldProtocol fails where the source uses the types that GO-2026-4518 is about: see SECURITY.md.
func TestNoRowsDecodedByOldProtocol(t *testing.T) {
	for _, f := range goFiles(t) {
		if !slices.Contains(f.imports(), "github.com/jackc/pgproto3/v2") {
			continue
		}
		f.selectors(func(sel *ast.SelectorExpr, _, name string) {
			if slices.Contains([]string{"DataRow", "Frontend", "NewFrontend"}, name) {
				t.Errorf("%s: %s of pgproto3/v2 panics on a malformed row: use pgx/v5", f.at(sel.Pos()), name)
			}
		})
	}
}

// queryLayers are the packages below query, each above those that it may import.
var queryLayers = []string{"pgerror", "pgdata", "datum", "memory", "tempfile", "tochar", "regex", "relation", "parallel",
	"overload", "syntax", "pgcatalog", "builtins", "rowcodec", "copyformat"}

// TestQueryLayers fails where a package below query imports one to its right in queryLayers, or package
// query itself, or where it is not in the list.
func TestQueryLayers(t *testing.T) {
	const query = "query"
	place := func(dir string) int {
		if dir == query {
			return len(queryLayers)
		}
		return slices.Index(queryLayers, strings.TrimPrefix(dir, query+"/"))
	}
	for _, f := range goFiles(t) {
		if !under(f.dir(), query) || f.test() {
			continue
		}
		from := place(f.dir())
		if from < 0 {
			t.Errorf("%s: its package is not in queryLayers", f.name)
		}
		for _, p := range f.imports() {
			if own, ok := strings.CutPrefix(p, module+"/"); ok && under(own, query) && place(own) >= from {
				t.Errorf("%s imports %s: imports go %s", f.name, p, strings.Join(queryLayers, " <- "))
			}
		}
	}
}

// speaksSQL reports whether a package belongs to the SQL engine or to the front.
func speaksSQL(dir string) bool { return under(dir, "query") || under(dir, "pgfront") }

// layer is the place of a package in layers, -1 for those beside them.
func layer(dir string) int {
	top, _, _ := strings.Cut(dir, "/")
	return slices.Index(layers, top)
}

// TestLibrariesAtHome fails where a library is known outside of the packages that wrap it.
func TestLibrariesAtHome(t *testing.T) {
	for _, f := range goFiles(t) {
		if f.test() {
			continue
		}
		for _, p := range f.imports() {
			if p == "testing" && !strings.HasSuffix(f.dir(), "test") {
				t.Errorf("%s imports testing: that is for tests, and for suites of packages named …test", f.name)
			}
			for library, at := range homes {
				if under(p, library) && !slices.ContainsFunc(at, func(home string) bool { return under(f.dir(), home) }) {
					t.Errorf("%s imports %s, which belongs in %v", f.name, p, at)
				}
			}
		}
	}
}
