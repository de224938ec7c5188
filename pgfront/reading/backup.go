package reading

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// backupRelation implements walle.backup('stream' [, first [, format [, local]]]), which returns everything needed to
// copy a stream. COPY walle.restore accepts the same rows.
//
// The first row is a header. Its id is that of the last trimmed entry, or 0. Its data holds the stream's column
// definitions, if any. Its term is the highest term of any claim so far. It is the only row with the stream's id, which
// lets a backup notice that the name now means another stream. The remaining rows are the stream's entries, starting at
// the id in the argument first.
type backupRelation struct {
	stream *Stream
	first  int64
	format int64
	local  bool // evicted entries count as trimmed, so that the archive is not needed
}

// backupFormatColumns is the first backup format that includes column definitions.
const backupFormatColumns = 2

func errOldBackupFormat(stream string) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported, "stream \"%s\" has columns, which backup format 1 lacks", stream).
		WithDetail("It would be restored as a stream of bytes.").
		WithHint("Back it up with the walle program of this node's release.")
}

// columnsForBackup returns the columns of a stream as JSON, or null. Every entry that is committed by now was encoded
// with these columns or fewer, whichever node its writer used.
func (rd *Reader) columnsForBackup(ctx context.Context, desc state.Desc) (query.Value, error) {
	if desc.Schema == nil {
		return datum.Null, nil
	}
	fresh, err := rd.freshCatalog(ctx)
	if err != nil {
		return datum.Null, err
	}
	now, ok := fresh.StreamByID(desc.ID)
	if !ok {
		return datum.Null, &engine.Error{Op: "read", Name: desc.Name, Kind: engine.KindNoStream}
	}
	text, err := json.Marshal(now.Schema)
	return datum.Bytes(text), err
}

// BackupDesc describes the rows of walle.backup().
var BackupDesc = &relation.Desc{
	Schema: "walle", Name: "backup", Kind: relation.KindView,
	Columns: []relation.Column{
		{Name: "entry_id", Type: datum.Int8OID},
		{Name: "term", Type: datum.Int8OID},
		{Name: "appended_at", Type: datum.TimestamptzOID},
		{Name: "ends_group", Type: datum.BoolOID},
		{Name: "chain", Type: datum.Int8OID},
		{Name: "data", Type: datum.ByteaOID},
		{Name: "stream_id", Type: datum.Int8OID},
	},
	EntryID: -1, AppendedAt: -1,
}

// Backup implements relation.Archive.
func (r *Stream) Backup(first, format int64, local bool) relation.Relation {
	return &backupRelation{r, first, format, local}
}

func (r *backupRelation) Desc() *relation.Desc { return BackupDesc }

func (r *backupRelation) Scan(ctx context.Context, _ relation.ScanSpec) (relation.Rows, error) {
	if err := r.stream.MustHaveLog("back up"); err != nil {
		return nil, err
	}
	v, rd := r.stream.newView(), r.stream.reader
	if v.desc.Schema != nil && r.format < backupFormatColumns {
		return nil, errOldBackupFormat(v.desc.Name)
	}
	base, err := r.pin(ctx, v)
	if err != nil {
		return nil, err
	}
	base.GroupEnd = true
	d := &v.found.desc
	scan, err := rd.Engine.Read(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, Pin: v.pin, Memory: rd.Memory, Once: true,
		From: max(base.ID+1, replication.EntryID(max(r.first, 1)))})
	if err != nil {
		return nil, err
	}
	rows := &backupRows{client: rd.Client, ahead: []replication.Entry{base}, scan: scan, stream: d.ID, permit: v.found.permit()}
	// Read the columns only now that the scan's end is fixed, so that they cover every entry.
	if rows.columns, err = rd.columnsForBackup(ctx, *d); err != nil {
		return nil, cmp.Or(err, scan.Close())
	}
	return rows, nil
}

// pin fixes the range of entries that the view reads, and returns the entry just before the backup's first entry. In a
// session that is set to read locally, it leaves the view without a pin. Such a pin would describe only this node's
// replica, and a backup is never a local read.
func (r *backupRelation) pin(ctx context.Context, v *streamView) (replication.Entry, error) {
	prepare := v.checkPin
	if v.reader.Settings.ReadsLocal() {
		prepare = v.ready
	}
	if err := prepare(ctx); err != nil {
		return replication.Entry{}, err
	}
	return r.base(ctx, v.reader.Engine, &v.found.desc, v.pin)
}

// base returns the entry just before the backup's first entry. If that entry was trimmed after the pin was made, base
// extends the pin. pin may be nil.
func (r *backupRelation) base(ctx context.Context, e *engine.Engine, d *state.Desc, pin *engine.Pin) (replication.Entry, error) {
	beginning := e.Beginning
	if r.local {
		beginning = e.Tiers.LocalBeginning
	}
	base, err := beginning(ctx, d.ID, d.Config)
	if err != nil || pin == nil || base.ID < pin.First {
		return base, err
	}
	evicted := r.local && base.ID <= d.Extent().Last.ID
	if pin.Confirmed && !evicted { // the trim is newer than the pin, and may have failed to reach a majority
		if err := e.Ends.ConfirmTrim(ctx, engine.Target{Stream: d.ID, Config: d.Config}, base.ID+1); err != nil {
			return base, err
		}
	}
	// A backup that reflects a later trim must include the appends before that trim.
	now, err := e.Bounds(ctx, d.ID, d.Config)
	pin.Commit = max(pin.Commit, now.Commit)
	return base, err
}

type backupRows struct {
	client  Client
	permit  access.Permit
	err     error
	scan    engine.Scanner
	stream  replication.StreamID // 0 after the first row
	columns query.Value          // the data of the first row
	ahead   []replication.Entry
	row     [7]query.Value
}

func (b *backupRows) Next(ctx context.Context) bool {
	if len(b.ahead) > 0 {
		b.show(&b.ahead[0])
		b.ahead = b.ahead[1:]
		b.stream = 0
		return true
	}
	b.ahead, b.row = nil, [len(b.row)]query.Value{} // the scan may wait for memory
	if b.err = b.permit.Check(); b.err != nil || !b.scan.Next(ctx) {
		return false
	}
	e := b.scan.Entry()
	b.show(e)
	b.ahead = b.scan.Ahead()
	b.client.CountRead(pageBytes(e, b.ahead), false)
	return true
}

func (b *backupRows) show(e *replication.Entry) {
	b.row = [...]query.Value{number(e.ID), number(e.Term), datum.Micros(micros(e)), datum.Bool(e.GroupEnd), number(e.Chain), datum.Bytes(e.Data), datum.Null}
	if b.stream != 0 {
		b.row[5], b.row[6] = b.columns, number(b.stream)
	}
}

func (b *backupRows) Row() []query.Value { return b.row[:] }
func (b *backupRows) Err() error         { return cmp.Or(b.err, b.scan.Err()) }
func (b *backupRows) Close() error       { return b.scan.Close() }

func number[N ~uint64](n N) query.Value { return datum.Int(int64(n)) }
