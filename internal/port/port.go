// Package port reserves ports for servers that tests and benchmarks start and restart, also as separate programs.
//
// A test could listen on port 0, close the listener, and give the port to a program. But that is a race: while the
// program is not listening, any connection or other server may get the same port.
//
// To test it: go test ./internal/port
package port

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
)

// A Block is a range of loopback ports for servers that its owner starts. While it is open, no
// connection, no listener on port 0 and no other Block gets one of these ports.
type Block struct {
	first   int
	sockets []socket // one for each port, bound and not listening
}

// Ports are taken from below the range that Linux and other systems use for outgoing
// connections.
const (
	lowest  = 10_000
	highest = 32_000
)

// attempts is how many ranges are tried for a block.
const attempts = 1000

// Hold returns a block of n ports.
func Hold(n int) (*Block, error) {
	var err error
	for range attempts {
		b := &Block{first: lowest + rand.IntN(highest-lowest-n)}
		if err = b.bind(n); err == nil {
			return b, nil
		}
		if cerr := b.Close(); cerr != nil {
			return nil, cerr
		}
	}
	return nil, fmt.Errorf("no %d free ports in a row: %w", n, err)
}

func (b *Block) bind(n int) error {
	for i := range n {
		s, err := bind(b.Port(i))
		if err != nil {
			return err
		}
		b.sockets = append(b.sockets, s)
	}
	return nil
}

// Port is the i-th port of the block, from 0.
func (b *Block) Port(i int) int { return b.first + i }

// Addr is the i-th port as an address to listen on.
func (b *Block) Addr(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(b.Port(i))) }

// Close frees the ports. The servers must have ended before.
func (b *Block) Close() error {
	var errs []error
	for _, s := range b.sockets {
		errs = append(errs, s.close())
	}
	b.sockets = nil
	return errors.Join(errs...)
}
