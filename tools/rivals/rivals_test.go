package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

// A ratio is taken within a round, against the best rival, and above 1 always means that WALLE is faster.
func TestTable(t *testing.T) {
	results := table{entrants: []entrant{{name: "WALLE"}, {name: "old"}, {name: "A", rival: true}, {name: "B", rival: true}}}
	add := func(m metric, rounds map[string][]float64) {
		for name, values := range rounds {
			for _, v := range values {
				results.add(name, figure{m, v})
			}
		}
	}
	add(metric{"one", true}, map[string][]float64{"WALLE": {0.001}, "B": {0.003}})
	add(metric{"many", false}, map[string][]float64{"WALLE": {10, 20, 60}, "old": {99, 99, 99}, "A": {1, 1, 1}, "B": {5, 40, 20}})
	const want = `load  WALLE    old   A    B        WALLE's speed beside the best rival
one   1.00 ms  -     -    3.00 ms  3.00 x B (3.00 to 3.00)
many  20/s     99/s  1/s  20/s     2.00 x B (0.50 to 3.00)
`
	var got strings.Builder
	if err := results.write(&got); err != nil || got.String() != want {
		t.Errorf("error %v; got\n%swant\n%s", err, &got, want)
	}
}

// sink is a connection that counts what is written to it.
type sink struct {
	net.Conn
	written int
}

func (s *sink) Write(data []byte) (int, error) {
	s.written += len(data)
	return len(data), nil
}

// An append that a server refuses, or has not synced, must not count as acknowledged.
func TestReplies(t *testing.T) {
	fromSQL := func(l link) error { return sqlLink{link: l}.awaitRows(0) }
	fromNATS := func(l link) error {
		_, _, err := natsLink{link: l}.reply()
		return err
	}
	for _, c := range []struct {
		await func(link) error
		reply string
		ok    bool
	}{
		{fromSQL, "2\x00\x00\x00\x04Z\x00\x00\x00\x05I", true},
		{fromSQL, "E\x00\x00\x00\x09Mno\x00\x00Z\x00\x00\x00\x05I", false},
		{fromSQL, "D\x00\x00\x00\x06\x00\x00Z\x00\x00\x00\x05I", false},
		{fromNATS, "INFO {}\r\nPING\r\nMSG inbox 1 9\r\n{\"seq\":1}\r\n", true},
		{fromNATS, "MSG inbox 1 12\r\n{\"error\":{}}\r\n", false},
		{fromNATS, "HMSG inbox 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", false},
		{awaitSynced, "$3\r\n1-0\r\n*2\r\n:1\r\n:2\r\n", true},
		{awaitSynced, "$3\r\n1-0\r\n*2\r\n:1\r\n:0\r\n", false},
		{awaitSynced, "-OOM\r\n*2\r\n:1\r\n:1\r\n", false},
	} {
		l := link{new(sink), bufio.NewReader(strings.NewReader(c.reply))}
		if err := c.await(l); (err == nil) != c.ok || c.ok && l.in.Buffered() > 0 {
			t.Errorf("%q: error %v, %d bytes unread", c.reply, err, l.in.Buffered())
		}
	}
}

// A session waits only when its window is exactly full, and ends at the first refusal.
func TestWindow(t *testing.T) {
	conn, acknowledged, refusal := new(sink), 0, errors.New("refused")
	s := session{link: link{conn, bufio.NewReader(conn)}, inFlight: 100}
	s.encode = func(dst []byte, data noise) []byte { return data.appendTo(dst, appendBytes) }
	s.await = func() error {
		if n := conn.written/appendBytes - acknowledged; n != s.inFlight {
			t.Fatalf("%d appends are in flight", n)
		}
		acknowledged++
		if acknowledged == 250 {
			return refusal
		}
		return nil
	}
	if _, err := s.run(time.Now().Add(time.Hour)); !errors.Is(err, refusal) {
		t.Errorf("the session ended with %v", err)
	}
}

func TestEntriesDoNotCompress(t *testing.T) {
	var packed bytes.Buffer
	w, data := gzip.NewWriter(&packed), newNoise()
	for range 1000 {
		_, _ = w.Write(data.appendTo(nil, copyBytes)) // Close returns the error
	}
	if err := w.Close(); err != nil || packed.Len() < 1000*copyBytes {
		t.Errorf("%d bytes, error %v", packed.Len(), err)
	}
}
