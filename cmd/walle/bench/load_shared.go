package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// sharedSessions are many sessions on all nodes that append to one shared stream, each with one append in flight.
type sharedSessions struct{ versions bool }

func (l sharedSessions) prepare(ctx context.Context, s *site, p params) (work, error) {
	definition, values := "WITH (writers = 'any')", "(data) VALUES ($1)"
	if l.versions {
		definition = "(id bigint, data bytea) WITH (writers = 'any', key = 'id')"
		values = "(data, id, version) VALUES ($1, $2, $3)"
	}
	stream, err := s.sharedStream(ctx, definition)
	if err != nil {
		return nil, err
	}
	all, keys := newPayloads(p.size, 1), max(p.keys/p.sessions, 1)
	writers := make([]*pipe, p.sessions)
	for i := range writers {
		data := all.fork(uint64(i))
		encode := insert(data, 1)
		if l.versions {
			encode = insertVersions(data, i*keys, keys)
		}
		if writers[i], err = s.sharedWriter(ctx, i, "INSERT INTO "+stream+" "+values, encode); err != nil {
			return nil, err
		}
	}
	return together(writers), nil
}

// insertVersions is like insert for one row with a key and its expected version. It cycles through n keys, starting at
// first.
func insertVersions(data *payloads, first, n int) encoder {
	key, version, sent := make([]byte, 8), make([]byte, 8), 0
	bind := &pgproto3.Bind{PreparedStatement: "append", ParameterFormatCodes: []int16{1},
		Parameters: [][]byte{nil, key, version}}
	return func(dst []byte) ([]byte, int, int, error) {
		bind.Parameters[0] = data.next()
		binary.BigEndian.PutUint64(key, uint64(first+sent%n))
		binary.BigEndian.PutUint64(version, uint64(1+sent/n))
		sent++
		dst, err := encode(dst, bind, &pgproto3.Execute{}, &pgproto3.Sync{})
		return dst, 1, len(bind.Parameters[0]), err
	}
}

// sharedLone is one session with one append in flight, on the sequencer's node or on the next one.
type sharedLone struct{ remote bool }

func (l sharedLone) prepare(ctx context.Context, s *site, p params) (work, error) {
	if l.remote && len(s.nodes) < 2 {
		return nil, errors.New("the cluster has only one node")
	}
	stream, err := s.sharedStream(ctx, "WITH (writers = 'any')")
	if err != nil {
		return nil, err
	}
	node, err := s.startSequencer(ctx, stream)
	if err != nil {
		return nil, err
	}
	if l.remote {
		node++
	}
	w, err := s.sharedWriter(ctx, node, "INSERT INTO "+stream+" (data) VALUES ($1)", insert(newPayloads(p.size, 1), 1))
	if err != nil {
		return nil, err
	}
	w.pace.rest = p.pause
	return w.work, nil
}

// sharedStream creates a stream with the given columns and options.
func (s *site) sharedStream(ctx context.Context, definition string) (string, error) {
	if s.stream != "" {
		return "", errors.New("the load creates its own stream: leave --stream out")
	}
	conn, err := s.connect(ctx, 0)
	if err != nil {
		return "", err
	}
	return s.newStreamAs(ctx, conn, definition)
}

// startSequencer appends to a shared stream, and returns the number of its sequencer's node.
func (s *site) startSequencer(ctx context.Context, stream string) (int, error) {
	conn, err := s.connect(ctx, 0)
	if err != nil {
		return 0, err
	}
	if _, err := conn.Exec(ctx, "INSERT INTO "+stream+" (data) VALUES ('')"); err != nil {
		return 0, err
	}
	var name string
	if err := conn.QueryRow(ctx, "SELECT node FROM walle.writers WHERE stream = $1", stream).Scan(&name); err != nil {
		return 0, fmt.Errorf("find the sequencer: %w", err)
	}
	node := slices.IndexFunc(s.nodes, func(n client.Node) bool { return n.Name == name })
	if node < 0 {
		return 0, fmt.Errorf("the sequencer is on %s, which was not alive when the run began", name)
	}
	return node, nil
}

// sharedWriter returns a pipe of one statement on a node.
func (s *site) sharedWriter(ctx context.Context, node int, statement string, encode encoder) (*pipe, error) {
	conn, err := s.connect(ctx, node)
	if err != nil {
		return nil, err
	}
	return s.pipeOf(ctx, conn, statement, encode, 1)
}
