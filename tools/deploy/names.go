//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/walle-log/walle/tools/rig/network"
)

const (
	clusterDomain = "cluster.local"
	// staleFor is how long the name server goes on giving its old answer for a process, as the cache of CoreDNS
	// does by default.
	staleFor = 30 * time.Second
)

// resolverConfig is like a pod's resolv.conf.
func resolverConfig() string {
	return "nameserver " + network.PeerIP(clientHost) + "\noptions ndots:5\n" +
		"search " + namespace + ".svc." + clusterDomain + " svc." + clusterDomain + " " + clusterDomain
}

// nameServer is a DNS server that knows only the names of the scenario's processes.
type nameServer struct {
	socket net.PacketConn

	mu      sync.Mutex // guards records
	records map[string][]string
}

func serveNames(w *world) (*nameServer, error) {
	s := &nameServer{records: make(map[string][]string)}
	err := w.net.Within(clientHost, func() (err error) {
		s.socket, err = net.ListenPacket("udp", network.PeerIP(clientHost)+":53")
		return err
	})
	if err == nil {
		w.running.Go(s.serve)
	}
	return s, err
}

// set adds an address to a name, or removes it.
func (s *nameServer) set(name, address string, present bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[name] = slices.DeleteFunc(s.records[name], func(a string) bool { return a == address })
	if present {
		s.records[name] = append(s.records[name], address)
	}
}

// setLater calls set after a delay of staleFor.
func (s *nameServer) setLater(name, address string, present bool) {
	time.AfterFunc(staleFor, func() { s.set(name, address, present) })
}

// find returns the addresses of a complete name, in random order.
func (s *nameServer) find(name string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := slices.Clone(s.records[name])
	rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	return found
}

// lookUp is the resolver of this process's own clients.
func (s *nameServer) lookUp(_ context.Context, name string) ([]string, error) {
	if found := append(s.find(name), s.find(name+"."+clusterDomain)...); len(found) > 0 {
		return found, nil
	}
	return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
}

func (s *nameServer) serve() {
	buf := make([]byte, 4096)
	for {
		n, from, err := s.socket.ReadFrom(buf)
		if err != nil {
			return // the socket was closed
		}
		var query dnsmessage.Message
		if query.Unpack(buf[:n]) != nil || len(query.Questions) != 1 {
			continue
		}
		if packet, err := s.answer(query).Pack(); err == nil {
			_, _ = s.socket.WriteTo(packet, from) // the client asks again
		}
	}
}

func (s *nameServer) answer(query dnsmessage.Message) *dnsmessage.Message {
	reply := &dnsmessage.Message{
		Header:    dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true},
		Questions: query.Questions,
	}
	q := query.Questions[0]
	found := s.find(strings.TrimSuffix(q.Name.String(), "."))
	if len(found) == 0 {
		reply.RCode = dnsmessage.RCodeNameError
	}
	if q.Type != dnsmessage.TypeA {
		return reply
	}
	for _, address := range found {
		reply.Answers = append(reply.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
			Body:   &dnsmessage.AResource{A: netip.MustParseAddr(address).As4()},
		})
	}
	return reply
}
