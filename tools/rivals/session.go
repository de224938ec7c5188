package main

import (
	"bufio"
	"context"
	"net"
	"strings"
	"time"
)

const bufferBytes = 64 << 10

// link is a connection whose input is buffered.
type link struct {
	net.Conn
	in *bufio.Reader
}

// dial opens a connection that is closed when ctx ends.
func dial(ctx context.Context, addr string) (link, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return link{}, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return link{conn, bufio.NewReaderSize(conn, bufferBytes)}, nil
}

// line reads a line of a text protocol.
func (l link) line() (string, error) {
	text, err := l.in.ReadString('\n')
	return strings.TrimSuffix(text, "\r\n"), err
}

// body reads the given number of bytes, and the line ending that follows them. The bytes are valid until the next
// read.
func (l link) body(size int) ([]byte, error) {
	data, err := l.take(size + len("\r\n"))
	if err != nil {
		return nil, err
	}
	return data[:size], nil
}

// take reads the given number of bytes, which are valid until the next read.
func (l link) take(size int) ([]byte, error) {
	data, err := l.in.Peek(size)
	if err == nil {
		_, err = l.in.Discard(size)
	}
	return data, err
}

// session sends append requests to one server, which acknowledges them in order.
type session struct {
	link
	inFlight int // how many requests it keeps in flight
	entries  int // how many entries each request has

	encode func(dst []byte, data noise) []byte // appends a request
	await  func() error                        // reads an acknowledgement

	call func(entry []byte) error // if set, appends through the system's driver instead
}

// runCalls is like the method run, for a session that uses a driver.
func (s *session) runCalls(end time.Time) (latencies []time.Duration, err error) {
	var entry []byte
	for data := newNoise(); err == nil && (len(latencies) == 0 || time.Now().Before(end)); {
		entry = data.appendTo(entry[:0], appendBytes)
		began := time.Now()
		err = s.call(entry)
		latencies = append(latencies, time.Since(began))
	}
	return latencies, err
}

// run sends requests until the given time, and always at least one. When all requests are acknowledged, it returns the
// latency of each. One goroutine both writes and reads. That cannot deadlock, because the acknowledgements of all
// requests in flight fit into a socket's buffer.
func (s *session) run(end time.Time) (latencies []time.Duration, err error) {
	if s.call != nil {
		return s.runCalls(end)
	}
	var out []byte
	data, began, sent := newNoise(), make([]time.Time, s.inFlight), 0
	for {
		for sent-len(latencies) < s.inFlight && len(out) < bufferBytes && (sent == 0 || time.Now().Before(end)) {
			out = s.encode(out, data)
			began[sent%s.inFlight] = time.Now()
			sent++
		}
		if len(out) > 0 {
			if _, err := s.Write(out); err != nil {
				return nil, err
			}
			out = out[:0]
			continue
		}
		if sent == len(latencies) {
			return latencies, nil
		}
		for more := true; more; more = s.in.Buffered() > 0 && len(latencies) < sent {
			if err := s.await(); err != nil {
				return nil, err
			}
			latencies = append(latencies, time.Since(began[len(latencies)%s.inFlight]))
		}
	}
}

// openEach opens n sessions.
func openEach(n int, open func(i int) (*session, error)) (list []*session, err error) {
	list = make([]*session, n)
	for i := range list {
		if list[i], err = open(i); err != nil {
			return nil, err
		}
	}
	return list, nil
}
