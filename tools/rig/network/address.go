// Package network connects processes on one machine by a network that can lose, delay and duplicate packets. It needs
// Linux and root. Its hosts are numbered: host 0 is for the clients, and the others are for nodes.
//
// To test it, as root: go test -run TestOneLink ./tools/nemesis
package network

import "fmt"

// lastByte is the last byte of the address of host 0, and of place 0.
const lastByte = 100

// HostIP is the address of a host that clients use. It never changes.
func HostIP(host int) string { return fmt.Sprintf("10.77.0.%d", lastByte+host) }

// PeerIP returns the address that nodes use to reach each other, for a place. Each host has an address in this second
// network, and its place is the number of that address. At first the place equals the host's number. Network.Move
// changes it.
func PeerIP(place int) string { return fmt.Sprintf("10.77.1.%d", lastByte+place) }
