package state

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"testing"
)

func unlabeledDesc() *Desc {
	s := exampleTable()
	s.Keys = []UniqueKey{{Name: "u", Columns: []int{2}}}
	value := Expression{{Column: 5}}
	return &Desc{Name: "t", Schema: s, Indexes: Indexes{{Name: "i", Method: BTree, Value: value}, {Name: "i", Continues: true, Method: BTree, Value: value}}}
}

// Entries contain the checksums of definitions, and older programs refuse unknown fields. These sums are those of release 0.11.
func TestBytesWithoutLabels(t *testing.T) {
	d := unlabeledDesc()
	text, err := json.Marshal([]any{d.Schema, d.Indexes})
	const want = "301a2d602b8aaa91 2279a4905089bee1 e4b41f2e"
	if got := fmt.Sprintf("%x %x %x", d.Schema.checksum(), d.tableSum(), crc32.ChecksumIEEE(text)); got != want || err != nil {
		t.Errorf("the sums are %s, want %s: %v", got, want, err)
	}
}

// Each label must be stored, and count as a change that leaves the rows readable.
func TestLabels(t *testing.T) {
	for name, label := range map[string]func(*Desc){
		"table":         func(d *Desc) { d.Schema.Comment = "c" },
		"column":        func(d *Desc) { d.Schema.Columns[1].Comment = "c" },
		"counter":       func(d *Desc) { d.Schema.NameCounter("t", "c") },
		"own key":       func(d *Desc) { d.Schema.NameOwnKey("t", "c") },
		"check":         func(d *Desc) { d.Schema.Checks[0].Name = "c" },
		"key":           func(d *Desc) { d.Schema.Keys[0].Name = "c" },
		"key's comment": func(d *Desc) { d.Schema.Keys[0].Comment = "c" },
		"key's order":   func(d *Desc) { d.Schema.Keys[0].Orders = []Order{{NullsFirst: true}} },
		"index":         func(d *Desc) { d.Indexes[0].Comment = "c" },
		"index's order": func(d *Desc) { d.Indexes[1].Order.Descending = true },
	} {
		plain, d, read := unlabeledDesc(), unlabeledDesc(), new(Desc)
		label(d)
		format := func(d *Desc) func(*coder) {
			return func(c *coder) {
				c.schema(&d.Schema)
				c.indexes(&d.Indexes)
			}
		}
		err := decode(Version14, encode(Version14, format(d)), format(read))
		if err != nil || !read.Schema.Equal(d.Schema) || !reflect.DeepEqual(read.Indexes, d.Indexes) {
			t.Errorf("%s is read as %+v %+v, %v", name, read.Schema, read.Indexes, err)
		}
		isSame := d.Schema.Equal(plain.Schema) && d.Indexes.Sum() == plain.Indexes.Sum()
		if isSame || d.tableSum() == plain.tableSum() || !d.Schema.Extends(plain.Schema) {
			t.Errorf("%s is no change, or one of the rows", name)
		}
	}
}
