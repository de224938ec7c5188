package rowrule

import "testing"

// A default must identify its row only if all of a random uuid is left.
func TestIsRandomUUID(t *testing.T) {
	for text, want := range map[string]bool{
		"gen_random_uuid()": true, "pg_catalog.gen_random_uuid()": true, "(gen_random_uuid()::text)": true,
		"gen_random_uuid()::varchar(1)::text": false, `gen_random_uuid()::text::"char"`: false,
		"left(gen_random_uuid()::text, 1)": false, "now()": false,
	} {
		if n, err := parse(nil, text); err != nil || isRandomUUID(n) != want {
			t.Errorf("DEFAULT %s: want %t (%v)", text, want, err)
		}
	}
}
