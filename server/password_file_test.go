package server

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/pgfront/password"
)

// A password must be the same wherever its file was written.
func TestPasswordIn(t *testing.T) {
	verifier := verifierOf(t, "secret")
	for _, test := range []struct{ text, password, refusal string }{
		{"secret", "secret", ""},
		{"secret\n", "secret", ""},
		{"secret\r\n", "secret", ""},
		{"\xef\xbb\xbfsecret\r\n", "secret", ""},
		{" se cret \n", " se cret ", ""},
		{" " + verifier + " \r\n", verifier, ""},
		{"", "", "has no password"},
		{"\n", "", "has no password"},
		{verifierOf(t, ""), "", "an empty password"},
		{"secret\n\n", "", "more than one line"},
		{"a\r\nb\r\n", "", "more than one line"},
		{"\xff\xfes\x00e\x00\r\x00\n\x00", "se", ""},
		{"\xff\xfes\x00e", "", "damaged character"},
		{"a\x00b", "", "zero byte"},
	} {
		got, err := passwordIn([]byte(test.text))
		if got != test.password || (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%q: %q, %v", test.text, got, err)
		}
	}
}

func verifierOf(t *testing.T, secret string) string {
	verifier, err := password.Verifier(secret)
	if err != nil {
		t.Fatal(err)
	}
	return verifier
}

// The operator must hear of a password that is probably a mistake, and of a file that has no effect.
func TestPasswordWarnings(t *testing.T) {
	verifier := verifierOf(t, "se cret")
	for secret, odd := range map[string]bool{
		"se cret": false, verifier: false,
		"secret ": true, "\tsecret": true, verifier[:40]: true, "md5" + strings.Repeat("a", 32): true,
	} {
		if doubt := doubtAbout(secret); (doubt != "") != odd {
			t.Errorf("%q: %q", secret, doubt)
		}
		if fits(verifier, secret) == odd {
			t.Errorf("%q fits the verifier: %v", secret, odd)
		}
	}
}
