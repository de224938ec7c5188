package reading

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// ErrChanged is the error for a transaction whose pin of a stream, the range of entries that it sees, is no longer
// valid.
func ErrChanged(stream, how string) error {
	return errNotSerializable("Stream \"%s\" %s after the transaction had read it.", stream, how)
}

func errNotSerializable(detail string, args ...any) *pgerror.Error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "could not serialize access due to concurrent update").
		WithDetail(detail, args...).
		WithHint("Repeat the transaction.")
}

// ErrColumnsChanged is the error for a plan that does not fit its stream any more.
func ErrColumnsChanged(stream string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure,
		"the columns of stream \"%s\" have changed since the statement was planned", stream).
		WithHint("Run the statement again.")
}

// errNotARow is the error for an entry whose checksum is right, but that cannot be decoded. Only a restore can append
// such an entry.
func errNotARow(stream string, id replication.EntryID, cause error) *pgerror.Error {
	return pgerror.Newf(pgerrcode.DataCorrupted, "entry %d of stream \"%s\" does not fit the stream's columns",
		uint64(id), stream).WithDetail("Cause: %v.", cause)
}

// Overtaken wraps the error of a READ COMMITTED statement whose pinned entries were erased by a concurrent trim.
type Overtaken struct{ error }

func (e Overtaken) Unwrap() error { return e.error }

// MustHaveLog returns an error if the current transaction has created the table, which then has no log yet. The
// parameter verb names the operation, for the message.
func (r *Stream) MustHaveLog(verb string) error {
	if !r.isNew() {
		return nil
	}
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot %s table \"%s\" in the transaction that has created it", verb, r.desc.Name).
		WithHint("COMMIT the transaction first.")
}
