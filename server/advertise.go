package server

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// A node announces its addresses as the operator gave them. It never resolves a name: the name stays
// when the IP address changes.

// metaListened names the stored record of the last address that was both this node's entry in --cluster and its
// --peer.
const metaListened = "listened"

// peerAddress returns the address that this node announces to the others.
func (s *server) peerAddress() (string, error) {
	listened, _, err := s.store.Meta(metaListened)
	if err != nil {
		return "", err
	}
	listed := addrIn(s.cfg.Cluster, s.self.Name)
	if listed == s.cfg.Peer && listed != string(listened) {
		if err := s.store.SetMeta(metaListened, []byte(listed)); err != nil {
			return "", err
		}
	}
	if addr := s.cfg.peerAddress(listed, string(listened)); hasHost(addr) {
		return addr, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("--peer %s has no host, so give --advertise: %w", s.cfg.Peer, err)
	}
	if len(s.formation.seeds()) > 0 {
		s.log.Warn("this node announces the name of its machine; if others do not know it by that name, give --advertise", "name", host)
	}
	return withPort(host, cmp.Or(listed, s.cfg.Peer)), nil
}

// peerAddress chooses the address to announce from the flags. The parameter listed is the node's address in --cluster.
// That address is normally preferred to --peer, because it may be a host name for --peer, or lead there through NAT.
// The parameter listened holds the record metaListened. If the node once listened at the listed address itself and now
// listens elsewhere, the node has moved and --cluster is outdated, so --peer wins.
func (c *Config) peerAddress(listed, listened string) string {
	switch {
	case c.Advertise != "":
		return withPort(c.Advertise, c.Peer)
	case listed == "", listed == listened && hasHost(c.Peer):
		return c.Peer
	}
	return listed
}

// sqlAddress returns the address that the node announces to clients. The parameter bound is the address of the SQL
// listener, and the parameter peer is the address that the node announces to other nodes.
func (c *Config) sqlAddress(bound, peer string) string {
	if c.AdvertiseSQL != "" {
		return withPort(c.AdvertiseSQL, bound)
	}
	if hasHost(c.SQL) {
		return withPort(hostOf(c.SQL), bound)
	}
	return withPort(hostOf(peer), bound)
}

// checkAdvertise returns an error unless the value of a flag is empty, or a host or host:port that
// other machines can dial.
func checkAdvertise(flag, value string) error {
	if value == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(withPort(value, ":1"))
	number, badPort := strconv.ParseUint(port, 10, 16)
	_, notIP := netip.ParseAddr(host)
	if err != nil || badPort != nil || number == 0 || notIP != nil && strings.ContainsAny(host, " \t:/,=@[]") || !hasHost(withPort(host, ":1")) {
		return fmt.Errorf("%s %q: give the host, or host:port, at which other machines reach this node", flag, value)
	}
	return nil
}

// withPort returns addr. If addr has no port, withPort adds the port of the second address.
func withPort(addr, other string) string {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr
	}
	_, port, _ := net.SplitHostPort(other) // Config.Validate has checked the address
	return net.JoinHostPort(strings.Trim(addr, "[]"), port)
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // Config.Validate has checked the address
	return host
}

// hasHost reports whether addr names a specific host, unlike ":7433" or "0.0.0.0:7433".
func hasHost(addr string) bool {
	host := hostOf(addr)
	return host != "" && !net.ParseIP(host).IsUnspecified()
}
