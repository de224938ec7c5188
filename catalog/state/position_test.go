package state

import "testing"

// TestAckFormats fails where a stored position changes its meaning, or an acknowledgement that is no skip is written so
// that a cluster below Version7 cannot read it.
func TestAckFormats(t *testing.T) {
	at := Position{Entry: 42, Recovered: 3}
	for data, ack := range map[string]Ack{
		"\x01\x07\x2a\x03": {StartID: 7, Position: at},
		"\x02\x07\x2a\x03": {StartID: 7, Position: at, Skipped: true},
	} {
		if got, err := DecodeAck([]byte(data)); got != ack || err != nil || string(ack.Encode()) != data {
			t.Errorf("%x is read as %+v (%v), and %+v is written as %x", data, got, err, ack, ack.Encode())
		}
	}
	if _, err := DecodeAck([]byte("\x03\x07\x2a\x03")); err == nil {
		t.Error("an unknown format is read")
	}
}
