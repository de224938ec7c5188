package state

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// TestFormats fails if the bytes of a released cluster version change, so that a release could not read them, or if
// they are not read back. testdata/formats has a checksum for each format and released version. The last of
// those is VersionOldest; a later version is only read back, since it may still change.
func TestFormats(t *testing.T) {
	want, err := os.ReadFile("testdata/formats")
	if err != nil {
		t.Fatal(err)
	}
	check := func(name string, sample func(as ClusterVersion, seed string) (written, rewritten []byte)) {
		line := name
		for as := VersionFirst; as <= VersionNewest; as++ {
			var all []byte
			for seed := range 50 {
				written, rewritten := sample(as, fmt.Sprint(seed))
				if !bytes.Equal(written, rewritten) {
					t.Fatalf("%s of version %d: wrote\n%x, read\n%x", name, as, written, rewritten)
				}
				all = append(all, written...)
			}
			if as <= VersionOldest {
				line += fmt.Sprintf(" %08x", uint32(xxhash.Sum64(all)))
			}
		}
		if !strings.Contains(string(want), line+"\n") {
			t.Errorf("not in testdata/formats: %s", line)
		}
	}
	for kind := byte(1); newChange(kind) != nil; kind++ {
		check(reflect.TypeOf(newChange(kind)).Elem().Name(), func(as ClusterVersion, seed string) ([]byte, []byte) {
			written := EncodeChange(as, 7, filled(newChange(kind), seed))
			req, read, err := DecodeChange(written)
			if err != nil {
				t.Fatalf("kind %d of version %d: %v", kind, as, err)
			}
			return written, EncodeChange(as, req, read)
		})
	}
	check("Workers", func(as ClusterVersion, seed string) ([]byte, []byte) {
		format := func(of *Consumer, r *Dispatch) func(*coder) {
			return func(c *coder) { c.consumer(of); r.format(c) }
		}
		w, record := filled(new(Workers), seed), filled(new(Dispatch), seed)
		if as < Version8 { // no such cluster has these
			w.For, w.Flow, w.Due, w.Filter, record.Extended = 0, Flow{}, 0, nil, false
		}
		written := encode(as, format(filled(&Consumer{Workers: w}, seed), record))
		read := format(new(Consumer), new(Dispatch))
		if err := decode(as, written, read); err != nil {
			t.Fatal(err)
		}
		return written, encode(as, read)
	})
	check("Fold", func(as ClusterVersion, seed string) ([]byte, []byte) {
		written := sampleFold(as, seed).Encode()
		read, err := decodeFold(written)
		if err != nil {
			t.Fatalf("fold of version %d: %v", as, err)
		}
		return written, read.Encode()
	})
}

func sampleFold(as ClusterVersion, seed string) *Fold {
	n, d := filled(new(Node), seed), filled(new(Desc), seed)
	d.Config.Members, d.Config.Old, d.Restoring = []replication.NodeID{n.ID}, nil, false
	f := NewFold([]Node{*n})
	f.put(d)
	f.seen.add(7)
	f.now.pending.Set(d.ID, *filled(new(PendingChange), seed))
	s := &f.now
	s.cluster, s.rights = as, s.rights.With(&rights.Change{Roles: []rights.Role{*filled(new(rights.Role), seed)}}, 3)
	for i, field := range []any{&s.version, &s.nodes[0].state, &s.system, &s.dropped, &s.recovery, &s.unseen, &f.chain,
		&s.clusters, &s.restoring, &s.widest, &s.backfill, &s.nameChanges, &s.unsearched, &s.lastLost, &s.home, &s.backup,
		&s.skipped, &s.preparations} {
		filled(field, fmt.Sprint(seed, "/", i))
	}
	s.purgeInterval, s.nodes[0].purged = time.Hour, purgeTimes{upTo: 5, since: 6}
	return f
}

// filled sets all that pointer leads to. A field's value depends only on the seed and its name, so a new field leaves
// the others as they were.
func filled[T any](pointer T, seed string) T {
	v, random := reflect.ValueOf(pointer).Elem(), xxhash.Sum64String(seed)
	switch p := any(pointer).(type) {
	case *time.Time:
		*p = time.UnixMicro(int64(random >> 12))
	case *bool:
		*p = random%2 == 0
	case *Switch:
		*p = SwitchTo(random%2 == 0)
	case *string:
		*p = seed
	case **Workers: // no release has them, so they have a line of their own
	case *[]Definition: // only the samples of ColumnsRedefined have them
	case *ColumnsRedefined:
		fillByKind(v, seed, random)
		for i := 0; p.To != nil && i < len(p.To.Columns); i++ {
			p.To.Columns[i].Former = []Definition{*filled(new(Definition), seed)}
		}
	case *Index:
		fillByKind(v, seed, random)
		p.Continues, p.Key = false, 0    // index_test.go and keys_test.go have such parts
		p.Order, p.Comment = Order{}, "" // and labels_test.go these
	case *Column:
		fillByKind(v, seed, random)
		p.Comment = ""
	case *Mark:
		fillByKind(v, seed, random)
		p.Checks, p.Keys = 0, 0 // prepared_test.go has trial rules
	case *Node:
		fillByKind(v, seed, random)
		p.Holds = false // in every format, it is a part of the text of Version
	case *Schema:
		filled(&p.Columns, seed)
		p.Key, p.Version, p.Unique = len(p.Columns), len(p.Columns)/2, uniquenesses[random%3]
	default:
		fillByKind(v, seed, random)
	}
	return pointer
}

func fillByKind(v reflect.Value, seed string, random uint64) {
	fill := func(part reflect.Value, name string) { // NewAt reaches unexported fields too
		filled(reflect.NewAt(part.Type(), part.Addr().UnsafePointer()).Interface(), seed+name)
	}
	switch {
	case v.CanInt():
		v.SetInt(int64(random >> 40))
	case v.CanUint():
		v.SetUint(random)
	case v.Kind() == reflect.Struct:
		for field, part := range v.Fields() {
			if field.Anonymous {
				field.Name = ""
			}
			fill(part, field.Name)
		}
	case random%4 == 0: // it stays nil
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), "*")
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), int(random%4), 4))
		for i := range v.Len() {
			fill(v.Index(i), fmt.Sprint(i))
		}
	}
}
