package sqltests

import (
	"fmt"
	"testing"
)

// TestSplitDSN fails where the hosts of a DSN are not all found, or lose what the DSN says of them.
func TestSplitDSN(t *testing.T) {
	got, err := SplitDSN("postgres://me:pw@h1:1,h2:2/walle?sslmode=prefer")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"host='h1' port=1 user='me' dbname='walle' password='pw'",
		"host='h2' port=2 user='me' dbname='walle' password='pw'",
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%q, want %q", got, want)
	}
}
