//go:build !linux

package network

import (
	"context"
	"errors"
	"net"
)

// Network exists only on Linux.
type Network struct{}

func Open(int, Distance) (*Network, error) {
	return nil, errors.New("a network of namespaces needs Linux")
}

func (*Network) Places() []int                      { return nil }
func (*Network) Move(_, _ int) error                { return nil }
func (*Network) Impose(*Rule) (lift func())         { return func() {} }
func (*Network) Within(_ int, f func() error) error { return f() }
func (*Network) Close() error                       { return nil }

func (*Network) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, network, addr)
}
