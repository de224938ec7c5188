package main

import (
	"context"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
)

// configure gives a node the flags that an operator would write now. Later changes of the cluster
// make them stale, as they do to a file.
func (c *cluster) configure(n *node) {
	var founders, others []string
	for i, other := range c.nodes {
		if i < c.cfg.nodes {
			founders = append(founders, other.name+"="+other.peer)
		}
		if other != n && other.isMember() {
			others = append(others, other.peer)
		}
	}
	n.seeds = []string{"--cluster", strings.Join(founders, ",")}
	if n.joins {
		n.seeds = []string{"--join", strings.Join(others, ",")}
	}
	c.listen(n)
}

// listen gives a node the flags for its own addresses, and leaves the others as they are.
func (c *cluster) listen(n *node) {
	peer := []string{"--peer", n.peer}
	if n.advertises {
		ip, _, _ := net.SplitHostPort(n.peer)
		peer = []string{"--peer", peerPort, "--advertise", ip}
	}
	n.setArgs(slices.Concat([]string{"start", "--node", n.name, "--data", n.disk.data(), "--sql", n.sql, "--http", n.http,
		"--insecure", "--log-level", c.cfg.logLevel}, peer, n.seeds, c.cfg.flags))
}

// configureNew gives a new node one of the sets of flags with which it can join.
func (c *cluster) configureNew(n *node, r *rand.Rand) {
	n.joins = !c.advertises || r.IntN(2) == 0
	n.advertises = c.advertises && c.network != nil && r.IntN(2) == 0
	c.configure(n)
}

// knowsAdvertise reports whether a program has --advertise. With that flag came the rule that one
// set of flags fits all nodes. Without it, a node that is not a founder needs --join.
func knowsAdvertise(ctx context.Context, walle string) bool {
	help, _ := exec.CommandContext(ctx, walle, "start", "--help").CombinedOutput() // a program that fails has no flag
	return strings.Contains(string(help), "-advertise")
}
