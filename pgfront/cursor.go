package pgfront

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// cursor moves over the rows of a query. To be able to move backward, it keeps the rows that it has passed. It also
// implements relation.Rows, which gives Execute the remaining rows.
type cursor struct {
	rows   relation.Rows
	keeps  keeping
	kept   *query.KeptRows // the rows read so far, if they are kept
	first  int64           // how many rows precede the kept ones
	pos    int64           // the current row, from 1; 0 before the first row; stays at the last row after the end
	behind bool            // the cursor has moved past the last row
	row    []query.Value
	err    error
}

// keeping says which rows a cursor keeps.
type keeping uint8

const (
	keepsNone keeping = iota // it only moves forward
	keepsSome                // up to cursorKeepsSome bytes; for a cursor declared without SCROLL or NO SCROLL
	keepsAll
)

// cursorKeepsSome is how many bytes of rows a cursor with keepsSome may keep.
const cursorKeepsSome = 1 << 20

var errForwardOnly = &pgerror.Error{Code: pgerrcode.ObjectNotInPrerequisiteState, Message: "cursor can only scan forward", Hint: "Declare it with SCROLL option to enable backward scan."}

// Next moves forward.
func (c *cursor) Next(ctx context.Context) bool {
	c.err = nil
	switch {
	case c.behind:
		return false
	case c.pos < c.first+int64(c.kept.Len()):
		c.pos++
		return c.read()
	case c.rows.Next(ctx):
		c.pos++
		c.row = c.rows.Row()
		c.err = c.keep()
		return c.err == nil
	}
	c.err = c.rows.Err()
	c.behind = c.err == nil
	return false
}

// read loads the current row from the kept rows.
func (c *cursor) read() bool {
	c.row, c.err = c.kept.Row(int(c.pos - c.first - 1))
	return c.err == nil
}

// keep adds the current row to the kept rows.
func (c *cursor) keep() error {
	if c.keeps == keepsSome && c.kept.Size() > cursorKeepsSome {
		c.keeps = keepsNone
		c.kept.Clear()
	}
	if c.keeps == keepsNone {
		return nil
	}
	return c.kept.Add(c.row)
}

// prior moves back.
func (c *cursor) prior() bool {
	c.err = nil
	switch {
	case c.behind && c.pos > 0:
		c.behind = false
	case c.pos > 1:
		c.pos--
	default:
		c.pos, c.behind = 0, false
		return false
	}
	return c.read()
}

func (c *cursor) Row() []query.Value { return c.row }
func (c *cursor) Err() error         { return c.err }

// Close closes the cursor and drops its references to rows. A FETCH portal may still refer to the closed cursor. If the
// cursor kept its rows, they would stay in memory without being charged to any account.
func (c *cursor) Close() error {
	err := cmp.Or(c.rows.Close(), c.kept.Close())
	c.rows, c.keeps, c.pos, c.first = &session.RowList{}, keepsNone, 0, 0
	return err
}

func (c *cursor) onRow() bool { return c.pos > 0 && !c.behind }

// hold reads the rest of the rows, so that they can be fetched after the
// transaction.
func (c *cursor) hold(ctx context.Context) error {
	if c.kept.Len() == 0 {
		c.first = c.pos
	}
	for c.rows.Next(ctx) {
		if err := c.kept.Add(c.rows.Row()); err != nil {
			return err
		}
	}
	err := cmp.Or(c.rows.Err(), c.rows.Close())
	c.rows = &session.RowList{}
	return err
}

// stretch is a range of adjacent rows of a cursor.
type stretch struct {
	cursor *cursor
	back   bool
	left   int64
	count  int64 // rows passed so far
	// until is the time at which to stop waiting for the rows of a tail. The zero time means no limit.
	until time.Time
}

func (s *stretch) Next(ctx context.Context) bool {
	if !s.until.IsZero() {
		ctx = reading.WithFetchDeadline(ctx, s.until)
	}
	if s.left == 0 || s.back && !s.cursor.prior() || !s.back && !s.cursor.Next(ctx) {
		s.left = 0
		return false
	}
	if s.left != sql.FetchAll {
		s.left--
	}
	s.count++
	return true
}

func (s *stretch) Row() []query.Value { return s.cursor.row }
func (s *stretch) Close() error       { return nil }

func (s *stretch) Err() error {
	if s.cursor.err == relation.ErrPaused {
		return nil
	}
	return s.cursor.err
}

// skip moves over n rows.
func (c *cursor) skip(ctx context.Context, back bool, n int64) error {
	s := &stretch{cursor: c, back: back, left: n}
	for s.Next(ctx) {
	}
	return s.Err()
}

// seek moves to where the rows of a FETCH begin, and returns those rows. It follows PostgreSQL's DoPortalRunFetch.
func (c *cursor) seek(ctx context.Context, direction sql.FetchDirection, count int64) (*stretch, error) {
	var err error
	back := false
	c.err = nil
	switch {
	case direction == sql.FetchAbsolute && count > 0:
		if count > c.pos {
			err = c.skip(ctx, false, count-1-c.pos)
		} else if err = c.rewind(); err == nil {
			err = c.skip(ctx, false, count-1)
		}
		count = 1
	case direction == sql.FetchAbsolute && count == 0:
		err = c.rewind()
	case direction == sql.FetchAbsolute:
		if c.keeps == keepsNone {
			return nil, errForwardOnly
		}
		if err = c.skip(ctx, false, sql.FetchAll); err == nil {
			err = c.skip(ctx, true, -count-1)
		}
		back, count = true, 1
	case direction == sql.FetchRelative && count > 0:
		err = c.skip(ctx, false, count-1)
		count = 1
	case direction == sql.FetchRelative && count < 0:
		if c.keeps == keepsNone {
			return nil, errForwardOnly
		}
		err = c.skip(ctx, true, -count-1)
		back, count = true, 1
	default:
		back = direction == sql.FetchBackward
		if count < 0 {
			back, count = !back, -count
		}
		if count == 0 && c.onRow() { // a count of 0 fetches the current row again
			back, count = false, 1
			if c.keeps == keepsNone {
				return nil, errForwardOnly
			}
			c.prior()
		}
	}
	if err == nil && back && c.keeps == keepsNone {
		err = errForwardOnly
	}
	return &stretch{cursor: c, back: back, left: count}, err
}

// rewind moves the cursor to the position before the first row.
func (c *cursor) rewind() error {
	if c.pos > 0 && c.keeps == keepsNone {
		return errForwardOnly
	}
	c.pos, c.behind = 0, false
	return nil
}
