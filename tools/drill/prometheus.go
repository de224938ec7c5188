package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
)

const (
	// speed is how much faster than in production the rules run. The nodes' own timeouts stay as they are.
	speed          = 10
	scrapeInterval = 15 * time.Second / speed
)

// prometheus is a server that scrapes a cluster, and ends with it.
type prometheus struct {
	*launch.Process
	addr string
}

// startPrometheus returns once all nodes have been scraped.
func startPrometheus(ctx context.Context, c *cluster, rulesFile string) (*prometheus, error) {
	rules, err := os.ReadFile(rulesFile)
	if err != nil {
		return nil, err
	}
	path := func(name string) string { return filepath.Join(c.Dir, name) }
	ports, err := port.Hold(1)
	if err != nil {
		return nil, err
	}
	defer ports.Close() // the server has the port by then
	p := &prometheus{addr: ports.Addr(0)}
	err = errors.Join(os.WriteFile(path("alerts.yml"), quicken(rules), 0o600),
		os.WriteFile(path("prometheus.yml"), configuration(c.Nodes), 0o600))
	if err == nil {
		p.Process, err = launch.Start(exec.Command("prometheus", "--config.file", path("prometheus.yml"),
			"--storage.tsdb.path", path("tsdb"), "--web.listen-address", p.addr), path("prometheus.log"))
	}
	if err != nil {
		return nil, err
	}
	c.helpers = append(c.helpers, p.Process)
	return p, p.Await(ctx, func(ctx context.Context) error {
		time.Sleep(scrapeInterval)
		ready, err := p.query(ctx, "walle_ready == 1")
		if err == nil && len(ready) < len(c.Nodes) {
			err = fmt.Errorf("only %d nodes are ready", len(ready))
		}
		return err
	})
}

func configuration(nodes []*launch.Node) []byte {
	text := fmt.Appendf(nil, `global: {scrape_interval: %[1]dms, evaluation_interval: %[1]dms}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: walle
    static_configs:
`, scrapeInterval.Milliseconds())
	for _, n := range nodes {
		text = fmt.Appendf(text, "      - {targets: [%q], labels: {instance: %s}}\n", n.HTTP, n.Name)
	}
	return text
}

var duration = regexp.MustCompile(`(for: |\[|offset )(\d+[smh])\b`)

// quicken divides all delays and ranges of rules by speed.
func quicken(rules []byte) []byte {
	return duration.ReplaceAllFunc(rules, func(text []byte) []byte {
		parts := duration.FindSubmatch(text)
		d, _ := time.ParseDuration(string(parts[2])) // the pattern has checked it
		return fmt.Appendf(nil, "%s%dms", parts[1], (d / speed).Milliseconds())
	})
}

// alert has the labels of a series of ALERTS.
type alert struct {
	Name           string `json:"alertname"`
	Instance, Peer string
}

// node is the node that the alert names, if any.
func (a alert) node() string {
	if a.Peer != "" {
		return a.Peer
	}
	return a.Instance
}

func (a alert) String() string { return a.Name + "(" + a.node() + ")" }

// fired lists the alerts that have fired at any time.
func (p *prometheus) fired(ctx context.Context) ([]alert, error) {
	return p.query(ctx, `count_over_time(ALERTS{alertstate="firing"}[1h])`)
}

func (p *prometheus) query(ctx context.Context, expr string) (series []alert, err error) {
	address := "http://" + p.addr + "/api/v1/query?query=" + url.QueryEscape(expr)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("query %s: %s", expr, resp.Status)
	}
	var answer struct {
		Data struct{ Result []struct{ Metric alert } }
	}
	err = json.NewDecoder(resp.Body).Decode(&answer)
	for _, r := range answer.Data.Result {
		series = append(series, r.Metric)
	}
	return series, err
}
