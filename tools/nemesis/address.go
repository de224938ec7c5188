package main

import "github.com/walle-log/walle/tools/rig/network"

// The ports of a node that has a host of its own.
const (
	sqlPort  = ":7432"
	peerPort = ":7433"
	httpPort = ":7434"
)

// addresses are where a node listens.
type addresses struct{ sql, peer, http string }

// addressesOf returns the first addresses of a host.
func (c *cluster) addressesOf(host int) addresses {
	if c.network != nil {
		return addresses{network.HostIP(host) + sqlPort, network.PeerIP(host) + peerPort, network.HostIP(host) + httpPort}
	}
	first := portsOfHost * (host - 1)
	return addresses{c.ports.Addr(first), c.ports.Addr(first + 1), c.ports.Addr(first + 2)}
}

// portsOfHost is how many ports a host needs on loopback.
const portsOfHost = 3
