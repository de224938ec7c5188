package reading

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/pgfront/paging"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// streamPages implements walle.read() for one stream name. This file decides which stream the name means, and whether
// the session may read it. Package paging decides which entries a page has; pages_log.go connects it to the cluster,
// and pages_rows.go to the query.
//
// Each execution of a statement has its own copy. If the execution reads many pages, as in a lateral join, it
// confirms the stream with a majority only once.
type streamPages struct {
	reader  *Reader
	planned state.Desc // holds only a name if the session found no stream
	desc    *relation.Desc

	confirmed *confirmedStream // nil before the first page
}

// confirmedStream is the stream that a name means, as confirmed by a majority.
type confirmedStream struct {
	desc   state.Desc
	exists bool
	pin    *engine.Pin // nil if the session must not read the stream

	lastTerm replication.Term // the term of entry pin.Commit, once a page has read it
}

// pageEnd is where the session's last page ended. A waiting walle.read() that starts there merely continues the
// previous read, like a tail, so its position needs no new check.
type pageEnd struct {
	position  paging.Position
	recovered replication.ConfigNumber
}

// columnBytes is how many bytes each column of an entry counts toward max_bytes, in addition to the entry's data.
const columnBytes = 32

// Pages returns the relation behind walle.read() for a stream. The parameter desc describes the stream itself. Pages
// modifies desc, and keeps a reference to it.
func (rd *Reader) Pages(planned state.Desc, desc *relation.Desc) relation.Pages {
	desc.Columns = slices.Concat(desc.Columns, relation.PageColumns)
	desc.EntryID, desc.AppendedAt, desc.Key = -1, -1, nil
	for i := range desc.Columns {
		desc.Columns[i].NotNull = false
	}
	return &streamPages{reader: rd, planned: planned, desc: desc}
}

func (p *streamPages) Desc() *relation.Desc { return p.desc }

func (p *streamPages) Scan(context.Context, relation.ScanSpec) (relation.Rows, error) {
	return nil, pgerror.Unsupported("a scan of walle.read()")
}

// ReadPage implements relation.Pages.
func (p *streamPages) ReadPage(ctx context.Context, spec relation.PageSpec) (relation.Rows, error) {
	if p.reader.Settings.ReadsLocal() {
		return nil, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "walle.read() cannot check a position without asking other nodes").
			WithHint("RESET read_consistency, or SELECT from the stream itself.")
	}
	rows, err := p.open(ctx, spec)
	switch {
	case err == nil:
		return rows, nil
	case spec.Silent && concernsOneReader(err):
		return relation.RowsOf(make([]query.Value, len(p.desc.Columns))), nil
	}
	return nil, err
}

// concernsOneReader reports whether an error is specific to one position or key, so that reads of other positions may
// still succeed.
func concernsOneReader(err error) bool {
	if told, ok := errors.AsType[*pgerror.Error](err); ok {
		return told.Code == pgerror.Diverged || pgerrcode.IsDataException(told.Code)
	}
	return engine.KindOf(err) == engine.KindTrimmed || engine.KindOf(err) == engine.KindCorrupt
}

func (p *streamPages) open(ctx context.Context, spec relation.PageSpec) (*pageRows, error) {
	after, err := parsePosition(spec.After)
	if err != nil {
		return nil, err
	}
	log, err := p.findLog(ctx, after, spec.Wait > 0 && spec.MaxBytes > 0)
	if err != nil {
		return nil, err
	}
	log.continuous = spec.Continuous
	req := paging.Request{
		After: after, FromOldest: spec.After.IsNull(), Checked: log.confirmed == nil, Wait: spec.Wait, Continuous: spec.Continuous,
		Until: replication.EntryID(spec.Until), MaxBytes: spec.MaxBytes, EntryBytes: columnBytes * int64(len(log.stream.rel.Columns)),
	}
	req.After.Stream = fingerprint(&log.stream.desc)
	keys, err := parseKeys(log.stream, spec.Keys, spec.Codec)
	if err != nil {
		return nil, err
	}
	if len(keys) > 0 {
		req.Selection, log.keys = paging.SomeKeys, exactKeys(log.stream, keys)
	}
	if spec.Keys != nil && len(log.keys) == 0 {
		req.Selection = paging.Nothing
	}
	page, err := paging.Open(ctx, log, req)
	if reason, diverged := err.(paging.Diverged); diverged {
		return nil, errDiverged(p.planned.Name, string(reason))
	} else if err != nil {
		return nil, log.explain(err)
	}
	if _, err := log.stream.pinTail(ctx, relation.Span{From: int64(page.Position().Entry) + 1, To: math.MaxInt64}); err != nil {
		return nil, err
	}
	return newPageRows(log, page, spec, keys), nil
}

// findLog returns the stream in which to look for a position.
func (p *streamPages) findLog(ctx context.Context, after paging.Position, mayContinue bool) (*pageLog, error) {
	rd := p.reader
	last := rd.pageEnd
	rd.pageEnd = pageEnd{}
	d, exists := rd.Catalog.Snapshot().Stream(p.planned.Name)
	continues := mayContinue && after.Stream != 0 && last == pageEnd{after, d.Config.Recovered}
	if continues && p.admit(&d, exists, after) == nil {
		return newPageLog(rd, d, nil), nil
	}
	if p.confirmed == nil || p.confirmed.pin == nil || after.Entry > p.confirmed.pin.Commit { // the position may be newer than the confirmation
		confirmed, err := p.confirm(ctx)
		if err != nil {
			return nil, err
		}
		p.confirmed = &confirmed
	}
	if err := p.admit(&p.confirmed.desc, p.confirmed.exists, after); err != nil {
		return nil, err
	}
	if p.confirmed.pin == nil { // the right was granted a moment ago
		return nil, access.ErrNoPrivilege(p.planned.Name)
	}
	return newPageLog(rd, p.confirmed.desc, p.confirmed), nil
}

// confirm asks where the stream ends, and then whether the stream still has its name. See pinner.pin for why the
// order matters. If this node turns out to have missed a change, confirm starts over.
func (p *streamPages) confirm(ctx context.Context) (confirmedStream, error) {
	node, role := p.reader.Node, p.reader.Access
	d, exists := node.Catalog.Snapshot().Stream(p.planned.Name)
	for {
		var pin *engine.Pin
		var failure error
		find, readable := node.Catalog.Fresh, exists && role.MayUse(&d, rights.Select) == nil
		if readable {
			find = node.Catalog.Names.Stream
			pin = node.Engine.Pins.Begin(d.ID, d.Config)
			pin.Bounds, failure = latestBounds(ctx, p.reader, &d)
		}
		limited, cancel := node.forLookup(ctx)
		now, found, err := find(limited, p.planned.Name)
		cancel()
		switch {
		case err != nil:
			return confirmedStream{}, err
		case !found || !role.Sees(&now) || role.MayUse(&now, rights.Select) != nil:
			return confirmedStream{desc: now, exists: found}, nil
		case readable && sameHistory(&now, &d) && pin.Check() == nil:
			return confirmedStream{desc: now, exists: true, pin: pin}, failure
		}
		d, exists = now, true
	}
}

// admit checks the role's rights, and then that the stream matches the position and the plan. A role without any right
// on the stream is told that the stream exists only if the position contains the stream's fingerprint, which proves
// that the role already knew of it.
func (p *streamPages) admit(d *state.Desc, exists bool, after paging.Position) error {
	role, name := p.reader.Access, p.planned.Name
	if _, err := role.Actor(); err != nil {
		return err
	}
	if !role.MayFind(d, exists) {
		if exists && after.Stream == fingerprint(d) {
			return access.ErrNoPrivilege(name)
		}
		return ErrNoPages(name)
	}
	if err := role.MayUse(d, rights.Select); err != nil {
		return err
	}
	if after.Stream != 0 && after.Stream != fingerprint(d) {
		return errDiverged(name, "The stream was recreated or restored (after an erasure, see docs/guide/erase.md for how to go on).")
	}
	if !d.Schema.Equal(p.planned.Schema) {
		return ErrColumnsChanged(name)
	}
	return nil
}

func fingerprint(d *state.Desc) int64 { return paging.Fingerprint(d.ID, datum.MicrosOf(d.CreatedAt)) }

// sameHistory reports whether a and b describe the same stream, with no drop, rename or recovery between them.
func sameHistory(a, b *state.Desc) bool {
	return a.ID == b.ID && a.Named == b.Named && a.Config.Recovered == b.Config.Recovered
}

func parsePosition(text query.Value) (paging.Position, error) {
	if text.IsNull() {
		return paging.Position{}, nil
	}
	position, ok := paging.MaybePosition(text.Str())
	if !ok {
		return position, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "invalid position: \"%.80s\"", text.Str()).
			WithHint("Pass a next_position that walle.read() has returned, an entry_id, or null for the oldest entry.")
	}
	return position, nil
}

// parseKeys converts texts to the type of a stream's key. The array of texts may be nil.
func parseKeys(r *Stream, texts *datum.Array, codec *datum.Codec) (keys []query.Value, err error) {
	switch {
	case texts == nil || len(texts.Elems) == 0:
		return nil, nil
	case r.rel.Key == nil || !r.HasIndex(r.rel.Key.Column):
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "stream \"%s\" has no key", r.desc.Name).
			WithHint("Leave out keys, or create the stream WITH (key = 'column').")
	case len(texts.Elems) > index.MaxValues:
		return nil, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "walle.read() takes at most %d keys", index.MaxValues).
			WithHint("Leave out keys, and filter the entries.")
	}
	for _, text := range texts.Elems {
		key, err := codec.ParseText(r.rel.Columns[r.rel.Key.Column].Type, text.Str())
		if err != nil {
			return nil, err
		}
		keys = append(keys, key.Clone())
	}
	return keys, nil
}

// exactKeys is like StoredKeys, but omits each number that the column would round to a different key.
func exactKeys(r *Stream, keys []query.Value) [][]byte {
	if c := &r.rel.Columns[r.rel.Key.Column]; c.Type == datum.NumericOID {
		keys = slices.DeleteFunc(slices.Clone(keys), func(key query.Value) bool {
			rounded, err := datum.Fit(key, c.Type, c.Typmod(), false)
			return err != nil || datum.Compare(c.Type, key, rounded) != 0
		})
	}
	return StoredKeys(r.desc.Schema, keys)
}

// ErrNoPages is the error of walle.read() for a name without a stream.
func ErrNoPages(stream string) error {
	return pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", stream)
}

func errDiverged(stream, reason string) error {
	return pgerror.Newf(pgerror.Diverged, "the position is not in the history of stream \"%s\"", stream).
		WithDetail("%s", reason).WithHint("Discard what you have derived from the stream, and read it from the beginning.")
}
