package main

import "fmt"

// Each host has two addresses. Clients use the first, which never changes. Nodes use the second
// among each other: it has a place in their network, at first the number of the host.
const (
	lastByte = 100 // the last byte of the address of host 0, and of place 0
	sqlPort  = ":7432"
	peerPort = ":7433"
	httpPort = ":7434"
)

func hostIP(host int) string  { return fmt.Sprintf("10.77.0.%d", lastByte+host) }
func peerIP(place int) string { return fmt.Sprintf("10.77.1.%d", lastByte+place) }

// addresses are where a node listens.
type addresses struct{ sql, peer, http string }

// addressesOf returns the first addresses of a host.
func (c *cluster) addressesOf(host int) addresses {
	if c.network != nil {
		return addresses{hostIP(host) + sqlPort, peerIP(host) + peerPort, hostIP(host) + httpPort}
	}
	first := portsOfHost * (host - 1)
	return addresses{c.ports.Addr(first), c.ports.Addr(first + 1), c.ports.Addr(first + 2)}
}

// portsOfHost is how many ports a host needs on loopback.
const portsOfHost = 3
