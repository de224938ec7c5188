package campaign

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

const (
	// speed is how much faster than in production the rules run. The nodes' own timeouts stay as they are.
	speed          = 10
	scrapeInterval = 15 * time.Second / speed
)

// prometheus is a server that scrapes the cluster from the clients' host.
type prometheus struct {
	*rig.Server
	site *rig.Site
}

// startPrometheus starts a Prometheus with an empty database, and returns once it has scraped all nodes.
func startPrometheus(ctx context.Context, r *Run, rules []byte) (*prometheus, error) {
	config, data, nodes := r.Site.Path("prometheus.yml"), r.Site.Path("tsdb"), r.Cluster.Members()
	err := errors.Join(os.RemoveAll(data), os.WriteFile(config, configuration(nodes), 0o600),
		os.WriteFile(r.Site.Path("alerts.yml"), quicken(rules), 0o600))
	if err != nil {
		return nil, err
	}
	host := r.Site.Clients
	p := &prometheus{site: r.Site, Server: host.NewServer("prometheus", func() *exec.Cmd {
		return exec.Command("prometheus", "--config.file", config, "--storage.tsdb.path", data, "--web.listen-address", host.Addr(0))
	})}
	p.Start()
	return p, p.Await(ctx, func(ctx context.Context) error {
		ready, err := p.query(ctx, "walle_ready == 1")
		if err == nil && len(ready) < len(nodes) {
			err = fmt.Errorf("only %d nodes are ready", len(ready))
		}
		return err
	})
}

func configuration(nodes []*rig.Node) []byte {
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
	body, err := p.site.Get(ctx, "http://"+p.Host.Addr(0)+"/api/v1/query?query="+url.QueryEscape(expr))
	if err != nil {
		return nil, err
	}
	var answer struct {
		Data struct{ Result []struct{ Metric alert } }
	}
	err = json.Unmarshal(body, &answer)
	for _, r := range answer.Data.Result {
		series = append(series, r.Metric)
	}
	return series, err
}
