package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/jackc/pgx/v5/pgproto3"
)

// columnSessions is like sessions, for streams with five columns.
type columnSessions struct{}

func (columnSessions) prepare(ctx context.Context, s *site, p params) (work, error) {
	if s.stream != "" {
		return nil, errors.New("each session needs a stream of its own: leave --stream out")
	}
	all, writers := newPayloads(p.size, 1), make([]*pipe, p.sessions)
	for i := range writers {
		conn, err := s.connect(ctx, p.nodeOf(i))
		if err != nil {
			return nil, err
		}
		stream, err := s.newStreamAs(ctx, conn, "(id bigint, at timestamptz, amount float8, kind text, data bytea)")
		if err == nil {
			err = claimStream(ctx, conn, stream)
		}
		if err != nil {
			return nil, err
		}
		statement := "INSERT INTO " + stream + " (id, at, amount, kind, data) VALUES ($1, $2, $3, $4, $5)"
		if writers[i], err = s.pipeOf(ctx, conn, statement, insertColumns(all.fork(uint64(i))), 1); err != nil {
			return nil, err
		}
	}
	return together(writers), nil
}

// insertColumns is like insert, for one row of columnSessions.
func insertColumns(data *payloads) encoder {
	id, at, amount, sent := make([]byte, 8), make([]byte, 8), make([]byte, 8), uint64(0)
	bind := &pgproto3.Bind{PreparedStatement: "append", ParameterFormatCodes: []int16{1},
		Parameters: [][]byte{id, at, amount, []byte("order"), nil}}
	return func(dst []byte) ([]byte, int, int, error) {
		sent++
		binary.BigEndian.PutUint64(id, sent)
		binary.BigEndian.PutUint64(at, sent*1000)
		binary.BigEndian.PutUint64(amount, math.Float64bits(float64(sent)/100))
		bind.Parameters[4] = data.next()
		dst, err := encode(dst, bind, &pgproto3.Execute{}, &pgproto3.Sync{})
		return dst, 1, len(bind.Parameters[4]), err
	}
}
