package main

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	metricName = regexp.MustCompile(`\bwalle_[a-z_]*[a-z]\b`)
	metricType = regexp.MustCompile(`(?m)^# TYPE (walle_\w+) (\w+)$`)
)

// withCertificates are the metrics that only a node with --certs has. The tests of certificates scrape them.
var withCertificates = []string{
	"walle_certificate_expiry_timestamp_seconds", "walle_insecure_sessions_total", "walle_insecure_peer_connections_total",
}

// wantDocumented checks that the rules, the dashboard and the docs use only the metrics of a page, and that the docs
// describe them all.
func (w *watched) wantDocumented(page string) {
	root := os.DirFS("../..")
	reference, err := fs.ReadFile(root, "docs/operations/metrics.md")
	if err != nil {
		w.t.Fatal(err)
	}
	exported := slices.Clone(withCertificates)
	for _, command := range []string{"failover/supervisor", "cmd/walle/outbox"} { // their own tests scrape them
		source, err := fs.ReadFile(root, command+"/metrics.go")
		if err != nil {
			w.t.Fatal(err)
		}
		exported = append(exported, metricName.FindAllString(string(source), -1)...)
	}
	for _, match := range metricType.FindAllStringSubmatch(page, -1) {
		name := match[1]
		exported = append(exported, name)
		if match[2] == "histogram" {
			exported = append(exported, name+"_bucket", name+"_count", name+"_sum")
		}
		if !slices.Contains(metricName.FindAllString(string(reference), -1), name) {
			w.t.Errorf("docs/operations/metrics.md lacks %s", name)
		}
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "deploy/prometheus/*", "deploy/grafana/*"} {
		files, _ := fs.Glob(root, pattern) // the patterns are valid
		if files == nil {
			w.t.Errorf("no file matches %s", pattern)
		}
		for _, file := range files {
			text, err := fs.ReadFile(root, file)
			if err != nil {
				w.t.Fatal(err)
			}
			for _, name := range metricName.FindAllString(string(text), -1) {
				if !slices.Contains(exported, name) && !isOtherName(string(text), name) {
					w.t.Errorf("%s uses %s, which no node exports", file, name)
				}
			}
		}
	}
}

// notMetrics are a package, a table, and a removed metric that the upgrade notes name.
var notMetrics = []string{"walle_client", "walle_hidden_streams", "walle_hazards_total"}

// isOtherName reports whether a name in a text is that of an object in SQL or the prefix of a setting, and not of a metric.
func isOtherName(text, name string) bool {
	return slices.Contains(notMetrics, name) || slices.ContainsFunc([]string{"SERVER ", "SCHEMA ", "SUBSCRIPTION ", "ROLE "}, func(keyword string) bool {
		return strings.Contains(text, keyword+name)
	})
}
