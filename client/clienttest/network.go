//go:build unix

package clienttest

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"
)

// network lies between one instance and the nodes. It has a proxy for each node, and can be cut.
//
// A cut holds data back instead of dropping it. TCP retransmits lost packets, so that is what both ends of a connection
// see of a real cut.
type network struct {
	proxies map[string]string // maps a node's address to that of its proxy

	ctx     context.Context // ends with close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex    // guards healed
	healed chan struct{} // nil unless the network is cut; heal closes it
}

// openNetwork starts the proxies of the nodes with these addresses.
func openNetwork(nodes []string) (*network, error) {
	n := &network{proxies: make(map[string]string)}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	listeners := make(map[string]net.Listener)
	for _, node := range nodes {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			n.close()
			return nil, err
		}
		context.AfterFunc(n.ctx, func() { listener.Close() })
		listeners[node], n.proxies[node] = listener, listener.Addr().String()
	}
	for node, listener := range listeners { // only now, because connections read the map of proxies
		n.running.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				n.running.Go(func() { n.serve(conn, node) })
			}
		})
	}
	return n, nil
}

// close ends all connections, and discards what a cut has held back.
func (n *network) close() {
	n.cancel()
	n.running.Wait()
}

func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.healed == nil {
		n.healed = make(chan struct{})
	}
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.healed != nil {
		close(n.healed)
		n.healed = nil
	}
}

// awaitHealed waits while the network is cut. It returns false if the network is closed.
func (n *network) awaitHealed() bool {
	n.mu.Lock()
	healed := n.healed
	n.mu.Unlock()
	if healed != nil {
		select {
		case <-healed:
		case <-n.ctx.Done():
		}
	}
	return n.ctx.Err() == nil
}

// serve joins a connection of the instance to a node. Opening and closing take packets too, so they also wait for the
// end of a cut. Errors are not reported: the ends see them as a closed connection.
func (n *network) serve(instance net.Conn, address string) {
	defer instance.Close()
	if !n.awaitHealed() {
		return
	}
	node, err := new(net.Dialer).DialContext(n.ctx, "tcp", address)
	if err != nil {
		return
	}
	defer node.Close()
	defer context.AfterFunc(n.ctx, func() {
		instance.Close()
		node.Close()
	})()

	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(heldWriter{n, node}, instance)
		n.awaitHealed()
		_ = node.(*net.TCPConn).CloseWrite()
	})
	_ = n.copyAnswers(heldWriter{n, instance}, bufio.NewReader(node))
	n.awaitHealed()
	instance.Close()
	sending.Wait()
}

// A heldWriter writes only while its network is not cut.
type heldWriter struct {
	network *network
	to      io.Writer
}

func (w heldWriter) Write(data []byte) (int, error) {
	if !w.network.awaitHealed() {
		return 0, net.ErrClosed
	}
	return w.to.Write(data)
}

// copyAnswers passes a node's messages on until the connection fails. In rows, it replaces the nodes' addresses with
// those of their proxies. Otherwise an instance that has read walle.nodes could connect past a cut.
func (n *network) copyAnswers(instance io.Writer, node *bufio.Reader) error {
	// Before the login, the node declines each request for encryption with the single byte N.
	for first, err := node.Peek(1); err == nil && first[0] == 'N'; first, err = node.Peek(1) {
		if _, err := io.CopyN(instance, node, 1); err != nil {
			return err
		}
	}
	for {
		message, err := readMessage(node)
		if err == nil && message[0] == 'D' {
			message, err = n.translateRow(message)
		}
		if err != nil {
			return err
		}
		if _, err := instance.Write(message); err != nil {
			return err
		}
	}
}

// A message begins with a byte for its type, and four for its length. The length includes those four.
const headerBytes = 5

func readMessage(from *bufio.Reader) ([]byte, error) {
	header, err := from.Peek(headerBytes)
	if err != nil {
		return nil, err
	}
	size := 1 + int(binary.BigEndian.Uint32(header[1:]))
	if size < headerBytes {
		return nil, errors.New("a message is shorter than its header")
	}
	message := make([]byte, size)
	_, err = io.ReadFull(from, message)
	return message, err
}

func (n *network) translateRow(message []byte) ([]byte, error) {
	var row pgproto3.DataRow
	if err := row.Decode(message[headerBytes:]); err != nil {
		return nil, err
	}
	for i, value := range row.Values {
		if proxy, isNode := n.proxies[string(value)]; isNode {
			row.Values[i] = []byte(proxy)
		}
	}
	return row.Encode(nil)
}
