//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"sigs.k8s.io/yaml"

	"github.com/walle-log/walle/internal/launch"
)

var composeDir = filepath.Join(repository, "deploy", "compose")

// service holds the fields that this tool needs from docker-compose's description of a service.
type service struct {
	Entrypoint, Command []string
	Tmpfs               []string
	Environment         map[string]string
	Healthcheck         struct{ Test []string }
	Volumes             []struct{ Type, Source, Target string }
	Ports               []struct {
		HostIP string `json:"host_ip"`
	}
}

// readMounted reads a file that is mounted into the service's container.
func (s service) readMounted(target string) ([]byte, error) {
	for _, v := range s.Volumes {
		if v.Target == target {
			return os.ReadFile(v.Source)
		}
	}
	return nil, fmt.Errorf("%q is not mounted", target)
}

// readCompose lets docker-compose check the file against its schema and resolve it. That needs no container engine.
// passwordFile may be empty.
func readCompose(passwordFile string) (map[string]service, error) {
	cmd := exec.Command("docker-compose", "-f", filepath.Join(composeDir, "compose.yaml"), "config", "--format", "json")
	cmd.Env = append(os.Environ(), "WALLE_PASSWORD_FILE="+passwordFile)
	text, err := outputOf(cmd)
	if err != nil {
		return nil, err
	}
	var project struct{ Services map[string]service }
	err = json.Unmarshal(text, &project)
	return project.Services, err
}

// composedNode is a service of the walle image.
type composedNode struct {
	service
	name, address string
	host          int
	process       *launch.Process
}

func tryCompose(ctx context.Context, w *world) error {
	passwordFile := filepath.Join(w.dir, "password")
	services, err := readCompose("")
	protected, failure := readCompose(passwordFile)
	if err := errors.Join(err, failure, os.WriteFile(passwordFile, []byte(password+"\n"), 0o644)); err != nil {
		return err
	}
	var nodes []*composedNode
	for host, name := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, &composedNode{service: services[name], name: name, host: host + 1})
	}
	// Ignore the error: the verdict is already known.
	defer func() { _ = down(context.WithoutCancel(ctx), w, nodes...) }()
	recreate := func(nodes ...*composedNode) func(context.Context) error {
		return func(ctx context.Context) error { return errors.Join(down(ctx, w, nodes...), up(ctx, w, nodes...)) }
	}
	client := startAppender(access{world: w}, "n1,n2,n3")
	err = play(ctx, client,
		step{"up", recreate(nodes...)},
		step{"scrape", func(ctx context.Context) error { return scrape(ctx, w, services["prometheus"]) }},
		step{"up with a password", func(ctx context.Context) error {
			for _, n := range nodes {
				n.service = protected[n.name]
			}
			return recreate(nodes...)(ctx)
		}},
		step{"try a wrong password", func(ctx context.Context) error {
			return await(ctx, func() error { return client.checkRefuses(ctx, "n1") })
		}},
		step{"scrape with the password", func(ctx context.Context) error { return scrape(ctx, w, protected["prometheus"]) }},
		step{"recreate n1", recreate(nodes[0])},
		step{"swap the addresses of n2 and n3", func(ctx context.Context) error { return swap(ctx, w, nodes) }},
		step{"load from a pipe", func(ctx context.Context) error {
			return nodes[0].exec(ctx, w, "sh", "-c", `printf 'id\n1\n' | walle load --create loaded -`)
		}},
		step{"down and up", recreate(nodes...)},
	)
	for _, n := range nodes {
		if err == nil {
			err = client.check(ctx, n.name)
		}
	}
	return err
}

// up starts nodes with new addresses, and waits until they are healthy.
func up(ctx context.Context, w *world, nodes ...*composedNode) error {
	for _, n := range nodes {
		if err := n.start(w); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		check := container{name: "healthcheck", host: n.host, command: n.Healthcheck.Test[1:]}
		if err := await(ctx, func() error { _, err := w.execute(ctx, check); return err }); err != nil {
			return err
		}
	}
	return nil
}

// swap stops the last two nodes and starts them in the other order, so that each gets the address of the other one.
func swap(ctx context.Context, w *world, nodes []*composedNode) error {
	if err := down(ctx, w, nodes[1:]...); err != nil {
		return err
	}
	if _, err := w.readdress(nodes[1].host); err != nil { // moves n2 away, which frees its address
		return err
	}
	if err := up(ctx, w, nodes[2]); err != nil {
		return err
	}
	const namesN3 = "walle status --json | grep 'Node n2 is down or has moved: another node, n3, answers at '"
	err := await(ctx, func() error { return nodes[0].exec(ctx, w, "sh", "-c", namesN3) })
	if err == nil {
		err = up(ctx, w, nodes[1])
	}
	for _, n := range nodes {
		if err == nil {
			err = await(ctx, func() error { return n.exec(ctx, w, "walle", "status") })
		}
	}
	return err
}

// exec runs a command as docker compose exec -e PGPASSWORD does.
func (n *composedNode) exec(ctx context.Context, w *world, command ...string) error {
	c, err := n.container(w)
	if err != nil {
		return err
	}
	c.name, c.command, c.env = "exec", command, append(c.env, "PGPASSWORD="+password)
	_, err = w.execute(ctx, c)
	return err
}

func (n *composedNode) container(w *world) (c container, err error) {
	c = container{name: n.name, host: n.host, command: w.image.commandLine(n.Entrypoint, n.Command)}
	for name, value := range n.Environment {
		c.env = append(c.env, name+"="+value)
	}
	volumes := make(map[string]string) // keyed by the target path
	for _, v := range n.Volumes {
		if v.Type == "bind" {
			c.mounts = append(c.mounts, mount{source: v.Source, target: v.Target, readOnly: true})
		} else {
			volumes[v.Target] = v.Source
		}
	}
	for _, target := range n.Tmpfs {
		volumes[target] = filepath.Join(n.name+"-tmpfs", target)
	}
	for target, name := range volumes {
		source, failure := w.volume(name)
		c.mounts, err = append(c.mounts, mount{source: source, target: target}), errors.Join(err, failure)
	}
	return c, err
}

func (n *composedNode) start(w *world) error {
	c, err := n.container(w)
	if err != nil {
		return err
	}
	if n.address, err = w.readdress(n.host); err != nil {
		return err
	}
	w.names.set(n.name, n.address, true)
	n.process, err = w.start(c)
	return err
}

func down(ctx context.Context, w *world, nodes ...*composedNode) (err error) {
	for _, n := range nodes {
		if n.process != nil {
			err = errors.Join(err, n.process.End(ctx, syscall.SIGTERM))
			w.names.set(n.name, n.address, false)
		}
		n.process = nil
	}
	return err
}

// scrape fetches the metrics of each target in the configuration of Prometheus, with the login that the configuration
// gives.
func scrape(ctx context.Context, w *world, prometheus service) error {
	var config struct {
		Jobs []struct {
			Static []struct{ Targets []string } `json:"static_configs"`
			Login  struct {
				Username string
				File     string `json:"password_file"`
			} `json:"basic_auth"`
		} `json:"scrape_configs"`
	}
	text, err := os.ReadFile(filepath.Join(composeDir, "prometheus.yml"))
	if err := errors.Join(err, yaml.Unmarshal(text, &config)); err != nil {
		return err
	}
	job := config.Jobs[0]
	secret, err := prometheus.readMounted(job.Login.File)
	if err != nil {
		return err
	}
	login := url.UserPassword(job.Login.Username, strings.TrimSpace(string(secret)))
	for _, target := range job.Static[0].Targets {
		name, port, _ := net.SplitHostPort(target) // an invalid target fails the look-up below
		addresses, err := w.names.lookUp(ctx, name)
		if err == nil {
			err = get(ctx, w, fmt.Sprintf("http://%s@%s:%s/metrics", login, addresses[0], port))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
