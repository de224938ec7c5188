package format

import (
	"bytes"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/fuzztest"
)

func exampleState() replication.State {
	return replication.State{
		Config:   replication.Configuration{Number: 3, Members: []replication.NodeID{5, 6, math.MaxUint64}, Old: []replication.NodeID{5, 7}, Recovered: 2},
		Promised: 12, Claim: replication.ClaimID{Node: 6, Nonce: 99}, Holder: "app@10.0.0.1",
		Lease: 10 * time.Second, Wait: -1, Released: true, Frozen: true,
		History: replication.History{{Term: 1, Start: 1}, {Term: 12, Start: 40}},
		Alone:   replication.History{{Term: 1, Start: 1}, {Term: 3, Start: 9}},
		Reigns:  "any bytes",
		First:   7, Base: replication.Position{ID: 6, Chain: 1 << 63}, BaseAt: -5,
		Gaps: []replication.Gap{{Lo: 10, Hi: 20, LoChain: 1, HiChain: 2, HiAt: 3}},
	}
}

// Every field of a state must be stored, or a restart would lose it. The example sets
// every field, so that this test also finds a new one that is not stored.
func TestStateFields(t *testing.T) {
	st := exampleState()
	checkNoZero(t, reflect.ValueOf(st), "State")
	settled := st
	settled.Config.Old, settled.Frozen, settled.Alone, settled.Reigns = nil, false, nil, ""
	frozen := st
	frozen.Config.Old, frozen.Config.Recovered, frozen.Alone, frozen.Reigns = nil, 0, nil, ""
	alone := frozen
	alone.Frozen, alone.Alone = false, st.Alone
	listed := settled
	listed.Reigns = st.Reigns
	for _, want := range []replication.State{st, settled, frozen, alone, listed} {
		got, err := DecodeState(5, AppendState(nil, 5, &want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%v\n got %+v\nwant %+v", err, got, want)
		}
	}
}

func checkNoZero(t *testing.T, v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			checkNoZero(t, v.Field(i), path+"."+v.Type().Field(i).Name)
		}
	case reflect.Slice:
		if v.Len() == 0 {
			t.Errorf("%s is empty", path)
			return
		}
		checkNoZero(t, v.Index(0), path+"[0]")
	default:
		if v.IsZero() {
			t.Errorf("%s is zero", path)
		}
	}
}

// Damage anywhere in a value must be detected, and so must a value under a wrong key.
func TestDamagedState(t *testing.T) {
	st := exampleState()
	value := AppendState(nil, 5, &st)
	for i := range value {
		for bit := range 8 {
			bad := bytes.Clone(value)
			bad[i] ^= 1 << bit
			if _, err := DecodeState(5, bad); err == nil {
				t.Fatalf("bit %d of byte %d makes no difference", bit, i)
			}
		}
		if _, err := DecodeState(5, value[:i]); err == nil {
			t.Fatalf("%d bytes of %d make a state", i, len(value))
		}
	}
	if _, err := DecodeState(6, value); err == nil {
		t.Fatal("stream 6 took the state of stream 5")
	}
	if _, err := DecodeCommit(6, EncodeCommit(5, CommitValue{Commit: 1})); err == nil {
		t.Fatal("stream 6 took the commit of stream 5")
	}
}

// Damage anywhere in an entry's value must be detected, except in its chain, which is
// compared with its neighbours' chains.
func TestDamagedValue(t *testing.T) {
	e := replication.Entry{ID: 7, Term: 3, AppendedAt: -9, GroupEnd: true, Data: []byte("some data")}
	e.Seal(77)
	value := make([]byte, EntryValueSize(&e))
	encodeEntry(value, &e)
	var got replication.Entry
	if err := DecodeEntry(&got, 7, value); err != nil || got.Check() != nil || !reflect.DeepEqual(got, e) {
		t.Fatalf("%v\n got %+v\nwant %+v", err, got, e)
	}
	for i := range value {
		bad := bytes.Clone(value)
		bad[i] ^= 4
		err := DecodeEntry(&got, 7, bad)
		if err == nil {
			err = got.Check()
		}
		if err == nil && got.Chain == e.Chain {
			t.Fatalf("byte %d makes no difference", i)
		}
	}
	if err := DecodeEntry(&got, 8, value); err != nil || got.Check() == nil {
		t.Fatalf("entry 7 passes for entry 8: %v", err)
	}
}

// For any bytes a decoder must return, and a value that it accepts must encode to the same
// bytes.
func FuzzDecodeState(tf *testing.F) {
	f := fuzztest.Varied(tf)
	st := exampleState()
	f.Add(AppendState(nil, 5, &st)[1:])
	f.Add([]byte{})
	// Later fields that are there, but have no value.
	st.Config.Old, st.Config.Recovered, st.Frozen, st.Alone, st.Reigns = nil, 0, false, nil, ""
	first := AppendState(nil, 5, &st)[1:]
	first = first[:len(first)-sealSize]
	for _, size := range []int{4, 4 + 8, 4 + 8 + 1, 4 + 8 + 1 + 4} {
		f.Add(append(bytes.Clone(first), make([]byte, size+sealSize)...))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		// Add the checksum here: otherwise hardly any input would be accepted.
		body = body[:max(0, len(body)-sealSize)]
		value := appendSeal(append([]byte{stateVersion}, body...), 5)
		st, err := DecodeState(5, value)
		if err != nil {
			return
		}
		if again := AppendState(nil, 5, &st); !bytes.Equal(again, value) {
			t.Fatalf("%x decodes to %+v, which encodes to %x", value, st, again)
		}
	})
}

// A record of the journal must decode to the change that was encoded, and no bytes may crash its decoder.
func FuzzDecodeChange(tf *testing.F) {
	f := fuzztest.Varied(tf)
	entries, _ := examplePack()
	for _, c := range []Change{
		{Kind: DropStream, Stream: 300},
		{Kind: SetRecord, Name: "name", Value: []byte("value")},
		{Kind: ApplyWrites, Writes: []replication.Write{
			{Stream: 1, Truncate: true, State: &replication.State{First: 3}, Below: 3},
			{Stream: 2, Entries: entries, Commit: 6},
		}},
	} {
		if got, err := DecodeChange(c.AppendTo(nil)); err != nil || !reflect.DeepEqual(got, c) {
			tf.Fatalf("%+v decodes to %+v, %v", c, got, err)
		}
		f.Add(c.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, record []byte) {
		c, err := DecodeChange(record)
		if err != nil {
			return
		}
		if again, err := DecodeChange(c.AppendTo(nil)); err != nil || !bytes.Equal(again.AppendTo(nil), c.AppendTo(nil)) {
			t.Fatalf("%+v decodes to %+v, %v", c, again, err)
		}
	})
}

// examplePack returns entries 5..7, and their value.
func examplePack() (entries []replication.Entry, value []byte) {
	var prev replication.Position
	size := 0
	for id := replication.EntryID(5); id <= 7; id++ {
		e := &replication.Entry{ID: id, Term: 3, AppendedAt: 9, GroupEnd: id == 7, Data: []byte("some data")[:id]}
		e.Seal(prev.Chain)
		prev = e.Position()
		entries = append(entries, *e)
		size += EntryValueSize(e)
	}
	value = make([]byte, PackSize(3, size))
	EncodePack(value, entries)
	return entries, value
}

// Each part of a pack must equal a pack that was made of its entries alone.
func TestPartOfPack(t *testing.T) {
	entries, value := examplePack()
	p, err := DecodePack(7, value)
	if err != nil || p.First() != 5 || p.Last != 7 {
		t.Fatalf("%d..%d, %v", p.First(), p.Last, err)
	}
	for from := range 3 {
		for to := from + 1; to <= 3; to++ {
			size := 0
			for _, e := range entries[from:to] {
				size += EntryValueSize(&e)
			}
			want := make([]byte, PackSize(to-from, size))
			EncodePack(want, entries[from:to])
			last := entries[to-1].ID
			if got := p.Part(entries[from].ID, last); got.Last != last || !bytes.Equal(got.Value, want) {
				t.Errorf("%d..%d: got %x at %d, want %x", entries[from].ID, last, got.Value, got.Last, want)
			}
		}
	}
}

// For any bytes a decoder must return, and a value that it accepts must encode to the same
// bytes.
func FuzzDecodePack(tf *testing.F) {
	f := fuzztest.Varied(tf)
	_, value := examplePack()
	f.Add(value)
	f.Add(value[:packHeaderSize])
	f.Add(value[packHeaderSize+4*3:]) // begins with a single entry
	f.Fuzz(func(t *testing.T, value []byte) {
		p, err := DecodePack(7, value)
		if err != nil {
			return
		}
		var entries []replication.Entry
		for id := p.First(); id <= p.Last; id++ {
			value, _, err := p.Values(id, id)
			e := new(replication.Entry)
			if err != nil || DecodeEntry(e, id, value) != nil {
				return
			}
			entries = append(entries, *e)
		}
		again := make([]byte, len(value))
		EncodePack(again, entries)
		if !bytes.Equal(again, value) {
			t.Fatalf("%x decodes to %+v, which encode to %x", value, entries, again)
		}
	})
}
