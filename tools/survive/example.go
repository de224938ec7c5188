package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// An example is a service that the clients use as a set of registers. Only postgres has clients of its own.
type example struct {
	dir   string
	flags []string // small snapshots, so that the log is trimmed often
	put   func(key, value string) request
	get   func(key string) request
	value func(body string) string // from the answer to get; empty if the key has none

	setUp  []request // they may be repeated
	chores []request // the leader gets them in turn, one every few seconds
	check  *request  // every instance must answer it with intact

	// mutant lets an instance answer reads from a state that may be out of date.
	mutant mutant
}

func (e example) isPostgres() bool { return e.dir == postgres.dir }

type request struct{ method, path, body string }

const intact = `[["ok"]]`

var examples = map[string]example{
	"postgres": postgres,
	"kv": {
		dir:   "examples/kv",
		flags: []string{"-snapshot-bytes", "4000"},
		put:   func(key, value string) request { return request{"PUT", "/" + key, value} },
		get:   func(key string) request { return request{"GET", "/" + key, ""} },
		value: func(body string) string { return body },
		mutant: mutant{"client/claim.go", map[string]string{ // a leader goes on until it hears of its successor
			"return max(c.leaseEnd()-now(), 0)": "return time.Hour",
			"func() { c.end(errExpired) }":      "func() {}",
		}},
	},
	"sqlite": {
		dir:   "examples/sqlite",
		flags: []string{"-snapshot-bytes", "2000000"},
		put: func(key, value string) request {
			return sql("/exec", "REPLACE INTO kv VALUES (?1, ?2, randomblob(abs(random() % 300)))", key, value)
		},
		get:   func(key string) request { return sql("/query", "SELECT value FROM kv WHERE key = ?1", key) },
		value: func(body string) string { return strings.Trim(body, `[]"`) },
		setUp: []request{sql("/exec", "CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT, padding BLOB)")},
		chores: []request{
			sql("/exec", "CREATE INDEX IF NOT EXISTS by_value ON kv (value)"),
			sql("/exec", "CREATE TABLE IF NOT EXISTS large AS SELECT randomblob(17000000)"), // more than one group
			sql("/exec", "DROP TABLE IF EXISTS large; VACUUM"),
			sql("/exec", "DROP INDEX IF EXISTS by_value"),
			sql("/exec", "DROP TABLE IF EXISTS large; VACUUM"),
			sql("/exec", "BEGIN; DELETE FROM kv; ROLLBACK"),
		},
		check:  new(sql("/query", "PRAGMA integrity_check")),
		mutant: mutant{"examples/sqlite/http.go", map[string]string{`!r.URL.Query().Has("stale")`: "false"}},
	},
}

func sql(path, script string, args ...string) request {
	return request{"POST", path + "?" + url.Values{"arg": args}.Encode(), script}
}

// A mutant replaces pieces of text, each of which occurs once in a file.
type mutant struct {
	file  string
	edits map[string]string
}

func (m mutant) patch(root string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(root, m.file))
	if err != nil {
		return nil, err
	}
	for old, replacement := range m.edits {
		if n := bytes.Count(text, []byte(old)); n != 1 {
			return nil, fmt.Errorf("%q occurs %d times in %s", old, n, m.file)
		}
		text = bytes.Replace(text, []byte(old), []byte(replacement), 1)
	}
	return text, nil
}

// overlay writes files into dir, and returns the flag that makes the compiler read the changed file.
func (m mutant) overlay(root, dir string) (flag string, err error) {
	text, err := m.patch(root)
	if err != nil {
		return "", err
	}
	source, list := filepath.Join(dir, "mutant.go"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(source, text, 0o644); err != nil {
		return "", err
	}
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, m.file): source}})
	if err != nil {
		return "", err
	}
	return "-overlay=" + list, os.WriteFile(list, replace, 0o644)
}

// buildPrograms builds the example in dir, and walle unless the configuration names it.
func buildPrograms(cfg config, dir string) (walle, program string, err error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/walle-log/walle").Output()
	if err != nil {
		return "", "", fmt.Errorf("find the source tree: %w", err)
	}
	root := strings.TrimSpace(string(out))
	if walle = cfg.walle; walle == "" {
		walle = filepath.Join(dir, "walle")
		if err := build(filepath.Join(root, "cmd/walle"), walle); err != nil {
			return "", "", err
		}
	}
	if cfg.example.isPostgres() && !cfg.mutant {
		return walle, walle, nil
	}
	var flags []string
	if cfg.mutant {
		flag, err := cfg.example.mutant.overlay(root, dir)
		if err != nil {
			return "", "", err
		}
		flags = append(flags, flag)
	}
	program = filepath.Join(dir, "example")
	return walle, program, build(filepath.Join(root, cfg.example.dir), program, flags...)
}

func build(source, program string, flags ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-C", source, "-ldflags=-s -w", "-o", program}, flags...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", source, err, out)
	}
	return nil
}
