package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// delivery is an entry that this program has until asked + timeout, at least.
type delivery struct {
	entry   Entry
	receipt string
	asked   time.Duration // when its RECEIVE or its last RENEW was sent, by now()
	timeout time.Duration
}

func (d delivery) untilRenewal() time.Duration { return d.asked + d.timeout/3 - now() }

const (
	receiveWait  = probeAfter * 4 / 5 // a healthy node answers before it is probed, and Work can end that soon
	describeEach = 5 * time.Second    // ALTER CONSUMER may change the timeout
)

// receiver runs RECEIVE on one connection.
type receiver struct {
	conn     *conn
	consumer stream
	format   []int16
	table    uint32 // the stream's OID in the last batch

	// What describe has found:
	describedAt time.Time
	timeout     time.Duration
	stream      identity
	versioned   bool // the column after the system's is the version
}

func (r *receiver) configure(opts WorkOptions) error {
	var settings []string
	if opts.Text {
		settings = []string{"DateStyle = 'ISO'", "bytea_output = 'hex'"}
	} else {
		r.format = binaryFormat
	}
	if opts.Name != "" {
		settings = append(settings, "application_name = '"+strings.ReplaceAll(validText(opts.Name), "'", "''")+"'")
	}
	for _, s := range settings {
		if _, err := r.conn.query("SET " + s); err != nil {
			return err
		}
	}
	return nil
}

func (r *receiver) describe() error {
	c, err := r.conn.query("SELECT timeout_ms::bigint, stream, stream_id FROM walle.consumers WHERE name = $1", r.consumer)
	switch {
	case hasCode(err, codeNoColumn, codeNoStream):
		return fmt.Errorf("the node's release has no workers, so upgrade the cluster: %w", err)
	case err != nil:
		return err
	case c.row == nil: // the node says why it is not listed
		if _, err := r.conn.query("RENEW CONSUMER " + r.consumer.sql() + " RECEIPTS '{}'"); err != nil {
			return err
		}
		return temporaryError{errors.New("the consumer is not listed in walle.consumers")}
	case c.row[0] == nil:
		return fmt.Errorf("consumer %q has one reader; workers need one that was created with readers = 'any'", string(r.consumer))
	}
	s, err := r.conn.query(
		"SELECT created_at, CASE WHEN writers = 'any' THEN key END FROM walle.streams WHERE name = $1 AND stream_id = $2",
		string(c.row[1]), bigint(c.row[2]))
	switch {
	case err != nil:
		return err
	case s.row == nil:
		return temporaryError{errors.New("the consumer's stream has just been renamed or dropped")}
	}
	r.describedAt, r.timeout = time.Now(), milliseconds(c.row[0])
	r.stream, r.versioned = identity{bigint(c.row[2]), bigint(s.row[0])}, len(s.row[1]) > 0
	return nil
}

// next returns up to limit deliveries, or none after a short wait.
func (r *receiver) next(limit int) ([]delivery, error) {
	if time.Since(r.describedAt) > describeEach {
		if err := r.describe(); err != nil {
			return nil, err
		}
	}
	asked := now()
	r.conn.sendAs(r.format, "RECEIVE FROM "+r.consumer.sql()+" LIMIT $1 WAIT $2", limit, receiveWait)
	columns, rows, err := r.conn.rows()
	switch {
	case isTrimmed(err):
		return nil, fmt.Errorf("%w: %w", ErrTrimmed, err)
	case err != nil:
		return nil, err
	case columns[0].TableOID != r.table: // the name may have passed to a consumer of another stream
		r.table = columns[0].TableOID
		if err := r.describe(); err != nil {
			return nil, err
		}
	}
	batch := make([]delivery, len(rows))
	for i, values := range rows {
		if batch[i], err = r.decode(columns, values); err != nil {
			return nil, err
		}
		batch[i].asked = asked
	}
	return batch, nil
}

// decode takes a row of RECEIVE apart: the system's columns, the declared ones, the attempt and the receipt.
func (r *receiver) decode(columns []pgconn.FieldDescription, values [][]byte) (delivery, error) {
	d := delivery{timeout: r.timeout}
	e := &d.entry
	e.Stream = r.stream.fingerprint()
	system := []any{&e.Entry, &e.Term, &e.Time}
	if r.versioned {
		system = append(system, &e.Version)
	}
	from, to := len(system), len(columns)-2
	e.row = &row{columns[from:to:to], values[from:to:to], &r.conn.client.scanned}
	declared := make([]any, to-from)
	if holdsBytes(columns[systemColumns:to]) {
		declared[0] = &e.Data
	}
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	err := pgx.ScanRow(types, columns, values, slices.Concat(system, declared, []any{&e.Attempt, &d.receipt})...)
	return d, err
}
