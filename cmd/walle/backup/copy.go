package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// copier copies those entries of one stream that the stream's folder in the backup lacks. It sets the stream's Term,
// Base and Last.
type copier struct {
	stream
	run    *run
	folder *folder
	local  bool               // treat evicted entries as trimmed; see copyLocal
	began  bool               // the cluster has reported the stream's Base
	rows   *rowcodec.Verifier // nil until began is set
	states stateLog           // the snapshots found in the new entries
}

const (
	streamEnd = replication.EntryID(math.MaxInt64)
	// copyAttempts limits how often a stream is read again because it changed under the reader.
	copyAttempts = 10
	// barEntries is the number of entries between two updates of the progress bar.
	barEntries = 1024
)

var (
	errDropped = errors.New("it was dropped")
	errRenamed = errors.New("its name belongs to another stream by now")
	errChanged = errors.New("its entries have changed while they were read, as in a recovery")
)

// copyAll copies the stream's missing entries. It retries if the stream is renamed, trimmed or recovered meanwhile.
func (c *copier) copyAll(ctx context.Context) (err error) {
	for range copyAttempts {
		if _, exists := c.run.names[c.ID]; !exists {
			return errDropped
		}
		err = c.copyNew(ctx)
		if err == nil {
			err = c.copyLost(ctx)
		}
		told, _ := errors.AsType[*pgconn.PgError](err)
		switch {
		case err == nil || c.run.cluster.gone(ctx):
			return err
		case errors.Is(err, errChanged), told != nil && told.ConstraintName == "first_entry_id": // trimmed
		case errors.Is(err, errRenamed), hasCode(err, undefinedTable),
			hasCode(err, insufficientPrivilege): // a dropped stream can also show as a missing privilege
			if _, err := c.run.readCatalog(ctx); err != nil {
				return err
			}
		default:
			return err
		}
	}
	return err
}

// copyNew writes the entries after the last file.
func (c *copier) copyNew(ctx context.Context) (err error) {
	if c.Last, err = c.resume(ctx, streamEnd); err != nil {
		return err
	}
	return c.copyAcross(ctx, &c.Last, position{ID: streamEnd})
}

// copyLost copies again the entries whose files are missing or damaged.
func (c *copier) copyLost(ctx context.Context) error {
	for below := streamEnd; ; {
		files, err := c.folder.cover(ctx, c.Base, c.Last)
		missing, ok := errors.AsType[*missingError](err)
		if !ok {
			if c.Last.ID < c.Base.ID {
				c.Last = c.Base
			}
			if len(files) > 0 {
				return c.completeBase(ctx, files[0])
			}
			return err
		}
		if missing.entry >= below {
			return errChanged
		}
		below = missing.entry
		c.run.warn(fmt.Sprintf("stream %q: %v. Its entries are read again", c.Name, missing))
		from, err := c.resume(ctx, below-1)
		if err == nil {
			err = c.copyAcross(ctx, &from, position{ID: below, Chain: missing.chain})
		}
		if err != nil {
			return err
		}
	}
}

// resume returns the position from which to continue copying: the highest end of a file, at most limit, that matches
// the cluster's entry. It returns zero if there is none. resume looks at the files rather than the previous record, so
// that it continues a run that was killed.
func (c *copier) resume(ctx context.Context, limit replication.EntryID) (position, error) {
	for _, f := range slices.Backward(c.folder.files) {
		if f.last.ID > limit {
			continue
		}
		if ok, err := f.intact(ctx, c.folder.place); err != nil {
			return position{}, err
		} else if !ok {
			continue
		}
		switch at, ok, err := c.confirm(ctx, f.last); {
		case err != nil || f.last.ID <= c.Base.ID:
			return position{}, err
		case ok:
			return at, nil
		}
	}
	return position{}, nil
}

// confirm reports whether the stream has the entry at a position. It also returns the position with the entry's time,
// if that is known.
func (c *copier) confirm(ctx context.Context, at position) (position, bool, error) {
	if lost, abandoned := c.Abandoned.At(at.ID); abandoned {
		ok, err := c.confirmLost(ctx, at, lost)
		return at, ok, err
	}
	// Check first whether the entry is trimmed. A read of a trimmed entry returns the first kept entry instead, and
	// fails if that entry is abandoned.
	if c.Abandoned != nil {
		if _, err := c.peek(ctx, streamEnd); err != nil || at.ID <= c.Base.ID {
			return at, false, err
		}
	}
	found, err := c.peek(ctx, at.ID)
	return found, found.same(at), err
}

// peek sets Base, and returns the position of the first entry whose id is at least id. It returns zero if there is no
// such entry.
func (c *copier) peek(ctx context.Context, id replication.EntryID) (position, error) {
	b, entries, err := c.run.cluster.peek(ctx, c.extract(id, 1))
	if err == nil {
		err = c.begin(b)
	}
	if err != nil || len(entries) == 0 {
		return position{}, err
	}
	return positionOf(&entries[0]), nil
}

func (c *copier) extract(from replication.EntryID, limit uint64) extract {
	return extract{name: c.run.names[c.ID], from: from, limit: limit, local: c.local}
}

// begin processes the first row of a result of walle.backup().
func (c *copier) begin(b beginning) (err error) {
	if b.stream != c.ID {
		return errRenamed
	}
	if !c.Schema.Extends(b.schema) { // the columns have changed since the run began, and entries may need the new ones
		c.Schema = b.schema
	}
	if c.rows, err = rowcodec.NewVerifier(c.Schema); err != nil {
		return err
	}
	c.Base, c.Term, c.began = b.base, max(c.Term, b.term), true
	return checkRange(b.base.ID, b.term)
}

// checkRange rejects an entry id or a term that is too large for any cluster to restore. Earlier releases let a role
// create such a stream.
func checkRange(id replication.EntryID, term replication.Term) error {
	if id > state.RestoreMax || term > state.RestoreMax {
		return fmt.Errorf("entry %d or term %d is too great to be restored. Copy the entries to a new stream", id, term)
	}
	return nil
}

// copy writes the entries after *at up to last, or to the run's cutoff. It moves *at past each file.
func (c *copier) copy(ctx context.Context, at *position, last replication.EntryID) error {
	x := c.extract(at.ID+1, 0)
	if last != streamEnd {
		x.limit = uint64(last - at.ID)
	}
	var w *entriesWriter // nil between two files
	var previousSize int
	var inGroup bool
	flush := func() error {
		err := c.put(ctx, w)
		if err == nil {
			*at, previousSize, w = w.last, w.buf.Len(), nil
		}
		return err
	}
	err := c.run.cluster.read(ctx, x, func(b beginning) error {
		err := c.begin(b)
		if err == nil && b.base.ID >= at.ID {
			*at = b.base
		}
		return err
	}, func(e *replication.Entry) (err error) {
		if !inGroup && !c.run.cutoff.includes(c.key(), e) {
			last = min(last, e.ID-1)
		}
		if e.ID > last {
			return nil
		}
		inGroup = !e.GroupEnd
		if w != nil && w.period.EndsBefore(e) {
			if err := flush(); err != nil {
				return err
			}
		}
		if w == nil {
			if w, err = newEntriesWriter(c.run.zip, *at); err != nil {
				return err
			}
			// Preallocate: growth by doubling would take four times the memory, and copy the file twice.
			w.buf.Grow(previousSize + previousSize/16)
		}
		if err = c.add(ctx, w, e); err == nil && e.GroupEnd && w.size >= fileBytes {
			err = flush()
		}
		return err
	})
	if err != nil || w == nil {
		return err
	}
	return flush()
}

// add checks an entry against its checksum, and adds it to a file.
func (c *copier) add(ctx context.Context, w *entriesWriter, e *replication.Entry) error {
	chain := e.Chain
	e.Seal(w.last.Chain)
	if e.Chain != chain || e.ID != w.last.ID+1 {
		return errChanged
	}
	if err := checkRange(e.ID, e.Term); err != nil {
		return err
	}
	if err := c.rows.Verify(e.Data); err != nil { // a restore would refuse it
		return fmt.Errorf("entry %d: %w", e.ID, err)
	}
	c.Term = max(c.Term, e.Term)
	c.states.add(e)
	c.run.pace.wait(ctx, e.Size())
	if e.ID%barEntries == 0 {
		c.run.bar.Add(barEntries, fmt.Sprintf("stream %q, entry %d", c.Name, e.ID))
	}
	return w.add(e)
}

func (c *copier) put(ctx context.Context, w *entriesWriter) error {
	data, err := w.finish()
	if err != nil {
		return err
	}
	f := newFile(c.key(), w.before, w.last, len(data))
	if err := c.folder.place.Put(ctx, f.name, data); err != nil {
		return err
	}
	c.folder.add(f)
	c.run.summary.bytes += int64(len(data))
	c.run.summary.entries += uint64(w.last.ID - w.before.ID)
	return nil
}

// keepTrimmed lowers Base to include the entries that were trimmed since this run began, if earlier runs have saved
// them. A restore to a time between the start of the run and that trim uses this record, and needs those entries.
// previous may be nil.
func (c *copier) keepTrimmed(ctx context.Context, previous *stream) error {
	id, known := c.run.bases[c.key()]
	if !known || previous == nil || previous.Unread || max(id, previous.Base.ID) >= c.Base.ID {
		return nil
	}
	base := previous.Base
	if id > base.ID {
		var err error
		if base, err = c.folder.find(ctx, id, c.Last); base.ID == 0 {
			return err
		}
	}
	continues, err := c.folder.continues(ctx, base, c.Last)
	if continues {
		if _, versioned := c.Schema.VersionIndex(); versioned || c.Schema.HasFurtherKeys() {
			c.Trimmed = c.Base.ID
		}
		c.Base = base
	}
	return err
}

// markIncomplete fills in the record of a stream that could not be read to its end. It keeps what this run has copied,
// if that can be restored. Otherwise it falls back on the previous record, which may be nil.
func (c *copier) markIncomplete(ctx context.Context, previous *stream) {
	c.Incomplete = true
	hasPrevious := previous != nil && !previous.Unread
	if c.began && c.Last.ID >= c.Base.ID && checkRange(c.Last.ID, c.Term) == nil &&
		(hasPrevious && c.Last.ID >= previous.Last.ID || !hasPrevious && c.Last.ID > c.Base.ID) {
		if whole, _ := c.folder.continues(ctx, c.Base, c.Last); whole {
			return
		}
	}
	if hasPrevious {
		c.Term, c.Base, c.Last, c.Trimmed = previous.Term, previous.Base, previous.Last, previous.Trimmed
	} else {
		c.Term, c.Base, c.Last, c.Unread = 0, position{}, position{}, true
	}
}

// tellLoss warns if the stream does not continue the previous record. The parameter previous may be nil.
func (c *copier) tellLoss(ctx context.Context, previous *stream) {
	if previous == nil || previous.Unread {
		return
	}
	switch continues, err := c.folder.continues(ctx, previous.Last, c.Last); {
	case continues || err != nil:
	case c.Base.ID > previous.Last.ID:
		c.run.warn(fmt.Sprintf("stream %q: entries %d to %d were trimmed before a backup had them",
			c.Name, previous.Last.ID+1, c.Base.ID))
	default:
		c.run.warn(fmt.Sprintf("stream %q no longer has entry %d of the previous backup, as after a recovery. "+
			"The backup keeps both versions; --until chooses by time", c.Name, previous.Last.ID))
	}
}
