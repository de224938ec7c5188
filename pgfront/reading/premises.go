package reading

import (
	"context"
	"encoding/binary"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
)

// Premises are the entries of a shared stream that an INSERT has relied on: the entries that made the INSERT skip rows,
// and the entries that precede its explicit versions. For each key, the map holds the highest version that the INSERT
// has relied on. If the transaction's snapshot hid one of these entries, a key would appear both taken and absent, or
// its versions would have a gap.
type Premises map[state.KeyValue]int64

// Add records that an INSERT relies on a key's entries up to a version.
func (all Premises) Add(key state.KeyValue, version int64) { all[key] = max(all[key], version) }

// keptPremises are premises that will be checked at the transaction's first read of their stream. If there is no such
// read, they are never checked.
type keptPremises struct {
	byKey Premises
	bytes int
	// upTo stands in for the premises that did not fit in maxPremiseBytes. It is the end of the stream at the time when
	// those premises were found.
	upTo replication.EntryID
}

const maxPremiseBytes, premiseOverhead = 1 << 20, 48

// RestOn records the premises of an INSERT into a stream that the transaction has not pinned yet.
func (ps *Pins) RestOn(stream replication.StreamID, premises Premises) {
	kept := ps.premises[stream]
	if kept == nil {
		kept = &keptPremises{byKey: make(Premises)}
		ps.premises[stream] = kept
	}
	for key, version := range premises {
		kept.bytes += len(key.Value) + premiseOverhead
		if kept.bytes > maxPremiseBytes {
			known, _ := ps.reader.Engine.Known(stream)
			kept.upTo = known.Commit
			return
		}
		kept.byKey.Add(key, version)
	}
}

// checkKeptPremises fails if the new pin of a view hides a premise of an earlier INSERT.
func (ps *Pins) checkKeptPremises(ctx context.Context, v *streamView) error {
	kept := ps.premises[v.pin.Stream]
	switch {
	case kept == nil:
		return nil
	case kept.upTo > v.pin.Commit:
		return errHiddenPremise(v.desc.Name)
	}
	return ps.reader.CheckPremises(ctx, &v.found.desc, v.pin.Commit, kept.byKey)
}

// CheckPremises fails if a premise comes after the entry at which a transaction's snapshot of a stream ends.
func (n *Node) CheckPremises(ctx context.Context, d *state.Desc, end replication.EntryID, premises Premises) error {
	if len(premises) == 0 {
		return nil
	}
	found, err := n.hasPremiseAfter(ctx, d, end, premises, nil)
	for _, further := range keys.FurtherOf(d.Schema) {
		if !found && err == nil {
			found, err = n.hasPremiseAfter(ctx, d, end, premises, further)
		}
	}
	switch {
	case found:
		return errHiddenPremise(d.Name)
	case engine.KindOf(err) == engine.KindTrimmed:
		return ErrChanged(d.Name, "was trimmed")
	}
	return err
}

// hasPremiseAfter reports whether any premise is an entry after the given end. It checks the premises of the unique key
// in the parameter further. If that parameter is nil, it checks those of the stream's main key.
func (n *Node) hasPremiseAfter(ctx context.Context, d *state.Desc, end replication.EntryID, premises Premises, further *keys.Further) (bool, error) {
	req := keys.Request{Column: d.Schema.Key - 1, ReadRequest: engine.ReadRequest{Stream: d.ID, Config: d.Config, From: end + 1}}
	number := 0
	if further != nil {
		req.Further, number = further, further.Number
	}
	for key := range premises {
		if key.Further == number {
			req.Keys = append(req.Keys, []byte(key.Value))
		}
	}
	if req.Keys == nil {
		return false, nil
	}
	scan, err := n.Keys.Read(ctx, req)
	if err != nil {
		return false, err
	}
	defer scan.Close()
	for scan.Next(ctx) {
		if further != nil || d.Schema.IsUnique() {
			return true, nil
		}
		key, _ := row.Field(scan.Entry().Data, req.Column) // the sequencer has accepted the row
		version, _ := row.Field(scan.Entry().Data, d.Schema.Version-1)
		if int64(binary.BigEndian.Uint64(version)) <= premises[state.KeyValue{Value: string(key)}] {
			return true, nil
		}
	}
	return false, scan.Err()
}

func errHiddenPremise(stream string) error {
	return errNotSerializable("Stream \"%s\" got a row with a conflicting key after the transaction had taken its snapshot.", stream)
}
