package state

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"
)

func exampleTable() *Schema {
	return &Schema{Table: true, Key: 2, Version: 1, Unique: PrimaryKey, KeyName: "k", Counter: &Counter{Column: 2, Identity: Always, Start: 3},
		Columns: []Column{{Name: InternalVersionColumn}, {Name: "id"}, {Name: "at", DefaultText: "now()"}},
		Checks: []Check{
			{Name: "a", Condition: Expression{{Text: "0 < ", Column: 5}}, Dropped: true, Until: 20},
			{Name: "b", Condition: Expression{{Text: "1 < ", Column: 5}}, Since: 30},
		}}
}

// The bytes of a table are permanent.
func TestTableFormat(t *testing.T) {
	const want = "43030d77616c6c655f76657273696f6e00010000000002696400010000000002617400010000056e6f77282900020101016b010206414c5741" +
		"595303020161010430203c200500000100140162010431203c20050000001e0001020300000000000000040506010200000000000000030405010201"
	type table struct {
		schema   *Schema
		counted  Counted
		reserved NumbersReserved
		set      CounterSet
	}
	format := func(v *table) func(*coder) {
		return func(c *coder) {
			c.schema(&v.schema)
			c.counted(&v.counted)
			v.reserved.format(c)
			v.set.format(c)
		}
	}
	written, read := table{exampleTable(), Counted{1, 2, 3, 4, 5, 6, 0, 0, 0}, NumbersReserved{1, 2, 3, 4, 5}, CounterSet{1, 2, true}}, table{}
	data := encode(Version11, format(&written))
	if got := hex.EncodeToString(data); got != want {
		t.Errorf("the bytes are %s", got)
	}
	if err := decode(Version11, data, format(&read)); err != nil || !reflect.DeepEqual(read, written) {
		t.Errorf("they are read as %+v (%v)", read, err)
	}
}

func TestCountedFormat(t *testing.T) {
	written, read := Counted{1, 2, 3, 4, 5, 6, 7, 8, 9}, Counted{}
	data := encode(Version12, func(c *coder) { c.counted(&written) })
	err := decode(Version12, data, func(c *coder) { c.counted(&read) })
	if got := hex.EncodeToString(data); got != "01020300000000000000040506070809" || err != nil || read != written {
		t.Errorf("the bytes %s are read as %+v (%v)", got, read, err)
	}
}

// A restore to a time has the checks of that time.
func TestRewindChecks(t *testing.T) {
	for at, want := range map[int64][2]int{10: {0, -1}, 20: {-1, -1}, 30: {-1, 1}} {
		then := exampleTable()
		then.RewindChecks(time.UnixMicro(at), exampleTable())
		if got := [2]int{then.CheckIndex("a"), then.CheckIndex("b")}; got != want || !exampleTable().Extends(then) {
			t.Errorf("at %d, the checks are %+v", at, then.Checks)
		}
	}
}
