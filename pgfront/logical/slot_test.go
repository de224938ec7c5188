package logical

import (
	"fmt"
	"math"
	"testing"
)

// TestResume fails where a subscriber goes on with another entry than its next, without an error (R4).
func TestResume(t *testing.T) {
	own := History{Stream: 7}
	stream := Stream{Name: "s", History: own, First: 10, Commit: 20}
	for _, c := range []struct {
		what  string
		slot  Slot
		asked LSN
		want  string
	}{
		{"a new slot", Slot{}, 0, "after 9"},
		{"a new slot, at its own position", Slot{}, Origin, "after 9"},
		{"a new slot, at a later position", Slot{}, EndOf(15), "after 15"},
		{"a new slot, at a trimmed position", Slot{}, EndOf(8), "55000"},
		{"no position", Slot{History: own, Confirmed: 12}, 0, "after 12"},
		{"a position that the slot has not heard of", Slot{History: own, Confirmed: 3}, EndOf(14), "after 14"},
		{"a position that the slot has passed", Slot{History: own, Confirmed: 12}, EndOf(10), "after 12"},
		{"the same, of a subscription", Slot{History: own, Confirmed: 12, Resends: true}, EndOf(9), "after 9"},
		{"the same, and its entries are trimmed", Slot{History: own, Confirmed: 12, Resends: true}, EndOf(8), "after 12"},
		{"the position of a new slot, much later", Slot{History: own, Confirmed: 12, Resends: true}, Origin, "after 12"},
		{"the last row that was confirmed", Slot{History: own, Confirmed: 12}, changeOf(12), "after 12"},
		{"the sum of a row", Slot{History: own, Confirmed: 12}, changeOf(14) + 69, "after 12"},
		{"the sum of a row that the slot has passed", Slot{History: own, Confirmed: 18}, changeOf(11) + 69, "after 18"},
		{"a new slot, at the sum of a row", Slot{}, changeOf(14) + 69, "22023"},
		{"a new slot, at a late row", Slot{}, changeOf(14) + 4, "after 13"},
		{"a late row that is next", Slot{History: own, Confirmed: 13}, changeOf(14) + 6, "after 13"},
		{"the position of a row", Slot{History: own}, changeOf(14), "after 13"},
		{"the position of a commit", Slot{History: own}, commitOf(14), "after 13"},
		{"the first entry kept", Slot{History: own, Confirmed: 9}, 0, "after 9"},
		{"one entry is trimmed", Slot{History: own, Confirmed: 8}, 0, "55000"},
		{"all is trimmed that came since the slot was bound", Slot{History: own}, 0, "55000"},
		{"the end", Slot{History: own}, EndOf(20), "after 20"},
		{"the future", Slot{History: own}, EndOf(21), "22023"},
		{"the greatest position", Slot{History: own}, math.MaxUint64, "22023"},
		{"an unused slot, at its position", Slot{History: own, Confirmed: 12, Unused: true}, EndOf(12), "after 12"},
		{"an unused slot, beyond it", Slot{History: own, Confirmed: 12, Unused: true}, EndOf(13), "55000"},
		{"an unused new slot", Slot{Unused: true}, Origin, "after 9"},
		{"an unused new slot, at a later position", Slot{Unused: true}, EndOf(15), "55000"},
		{"a recreated stream", Slot{History: History{Stream: 6}, Confirmed: 12}, EndOf(12), "55000"},
		{"a recovered stream", Slot{History: History{Stream: 7, Recovered: 2}, Confirmed: 12}, EndOf(12), "55000"},
	} {
		after, err := c.slot.Resume(stream, c.asked)
		got := fmt.Sprint("after ", uint64(after))
		if err != nil {
			got = codeOf(err)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
}
