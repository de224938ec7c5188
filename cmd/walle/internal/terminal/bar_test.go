package terminal

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// On a terminal the bar must change in place; elsewhere there must be a line now and then.
func TestProgressBar(t *testing.T) {
	var out strings.Builder
	b := NewBar(&out)
	b.Start(0, 100)
	b.Add(10, "soon")
	if out.Len() > 0 {
		t.Fatalf("a line at once: %q", out.String())
	}
	b.shown = b.shown.Add(-time.Minute)
	b.Add(40, "stream \"s\"")
	if s := out.String(); !strings.HasPrefix(s, " 50 %") || !strings.HasSuffix(s, "stream \"s\"\n") {
		t.Fatalf("line %q", s)
	}
	out.Reset()
	b.terminal = true
	b.shown = b.shown.Add(-time.Minute)
	b.Add(0, "stream \"s\"")
	if s := out.String(); !strings.HasPrefix(s, "\r[===============               ]  50 %") {
		t.Fatalf("bar %q", s)
	}
	b.Clear()
	if s := out.String(); !strings.HasSuffix(s, " \r") {
		t.Fatalf("cleared %q", s)
	}
}

// Without a total there is only a speed to show.
func TestUnknownTotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		b := NewByteBar(&out)
		b.terminal = true
		b.Start(0, Unknown)
		<-time.After(2 * time.Second)
		b.Add(3e6, "7 lines")
		if out.String() != "\r1.5 MB/s, 7 lines" {
			t.Errorf("bar %q", out.String())
		}
	})
}

func TestNullDeviceIsNoTerminal(t *testing.T) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	if Is(null) {
		t.Error(os.DevNull, "counts as a terminal")
	}
}
