package main

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// The notices must have the licences that are not at the top of their modules, and none of code that is not linked.
func TestNotices(t *testing.T) {
	t.Chdir("../..")
	var out strings.Builder
	if err := run(&out); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"The FreeType Project LICENSE": true,
		"© 2010 The FreeType Project":  true,
		"Bigelow & Holmes":             true,
		"Damian Gryski":                true,
		"Björn Rabenstein":             true,
		"GNU GENERAL PUBLIC LICENSE":   false,
	} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("the notices have %q: %t", text, !want)
		}
	}
	if !utf8.ValidString(out.String()) {
		t.Error("the notices are not UTF-8")
	}
}
