package index

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/query/datum"
)

// TestValues: hashes and ranks agree with comparisons, and stay those that the files of this revision have.
func TestValues(t *testing.T) {
	long, digits := strings.Repeat("x", 32), "1."+strings.Repeat("0", 56)+"7"
	codec, all := datum.NewCodec(datum.DefaultStyle(), nil), xxhash.New()
	var h hasher
	for _, c := range []struct {
		t      datum.OID
		values string
	}{
		{datum.BoolOID, "f|t"},
		{datum.Int8OID, "-9223372036854775808|-1|0|1|9223372036854775807"},
		{datum.Float8OID, "-Infinity|-1|-5e-324|-0|0|5e-324|Infinity|NaN"},
		{datum.NumericOID, "-Infinity|-1e400|-10|-9|-1.55|-1.50|-1.5|-1|-0.0|0|1e-400|0.3|0.300000000000000000000000|1.0|1.00|1.01|1e2|100|" +
			"9007199254740992|9007199254740993|" + digits + "1|" + digits + "2|-" + digits + "|-" + digits + "1|1e400|Infinity|NaN"},
		{datum.ByteaOID, `\x|\x00|\x0000|\x01`},
		{datum.TextOID, "|a|a |b|é|" + long + "a|" + long + "b"},
		{datum.BPCharOID, "| |a|a  |a\t"},
		{datum.UUIDOID, "00000000-0000-0000-0000-000000000001|f0000000-0000-0000-0000-000000000000"},
		{datum.DateOID, "-infinity|1999-12-31|2000-01-01|infinity"},
		{datum.TimestamptzOID, "-infinity|1970-01-01 00:00Z|2027-01-01 01:00+01|2027-01-01 00:00Z|infinity"},
		{datum.IntervalOID, "-1 day|-1 s|1 day -25 hours|0|24 hours|1 day|30 days|1 mon"},
		{datum.JSONBOID, `[]|null|""|-2|1|1.0|"1"|false|true|[0]|[1]|[0, 0]|{}|{"a": 1, "b": [2]}|{"b": [2.00], "a": 1}`},
		{datum.Int8ArrayOID, "{}|{-1,5}|{1}|{1,NULL}|{NULL}|{{1,2},{3,4}}"},
	} {
		var values []datum.Value
		for text := range strings.SplitSeq(c.values, "|") {
			v, err := codec.ParseText(c.t, text)
			if err != nil {
				t.Fatal(err)
			}
			values = append(values, v)
			fmt.Fprint(all, h.hash(c.t, v), rankOf(c.t, v))
		}
		for _, a := range values {
			for _, b := range values {
				order, ra, rb := datum.Compare(c.t, a, b), rankOf(c.t, a), rankOf(c.t, b)
				ranksAgree := ra.Compare(rb) == order || (ra == rb && !isUnshared(c.t, ra))
				if (order == 0) != (h.hash(c.t, a) == h.hash(c.t, b)) || !ranksAgree {
					t.Errorf("%s and %s compare as %d, but their hashes or ranks do not", codec.Text(c.t, a), codec.Text(c.t, b), order)
				}
			}
		}
	}
	if got := fmt.Sprintf("%d %x", revision, all.Sum64()); got != "2 fd6bf4708b543c88" {
		t.Errorf("got %s: raise the revision if a hash or a rank has changed", got)
	}
}
