package query

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/text/encoding/unicode"
)

// However an editor has saved a file, it has the same statements, and an error is on the same line.
func TestReadScript(t *testing.T) {
	const script = "-- one; two\nSELECT 'ä;' /* ; */ ;;\n\nSELECT $x$;ö$x$, -- é\n  oops"
	files := []string{script, "\ufeff" + script, script + ";\n-- end\n\x1a", strings.ReplaceAll(script, "\n", "\r\n"),
		strings.ReplaceAll(script, "\n", "\r"), strings.ReplaceAll(script, "é", "\xe9")}
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		file, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(script)
		files = append(files, file)
	}
	for _, file := range files {
		list, err := ReadScript("f", strings.NewReader(file))
		if err != nil || len(list) != 2 || list[0] != (Statement{"SELECT 'ä;'", "f", 2}) || list[1].Line != 4 {
			t.Fatalf("%q: %+v, %v", file, list, err)
		}
		atOops := &pgconn.PgError{Position: int32(len([]rune(list[1].Text)) - 3)}
		if err := list[1].locate(atOops); !strings.HasPrefix(err.Error(), "f:5: ") {
			t.Errorf("%q: %v", file, err)
		}
	}
}

// A file that the server would misread is refused before any of it runs.
func TestReadScriptRefuses(t *testing.T) {
	for line, want := range map[string]string{
		"CREATE STREAM s (\u00a0a text)": "U+00A0",
		"CREATE STREAM “s”":              `f:2: "“s”" has the typographic quote`,
		"SELECT 'caf\xe9'":               "not valid UTF-8",
		`\i other.sql`:                   "f:2: backslash",
		"\x00":                           "not text",
	} {
		if list, err := ReadScript("f", strings.NewReader("SELECT '“\u00a0\\';\n"+line)); list != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", line, err, want)
		}
	}
}

// Half a character of UTF-16 must not become U+FFFD, which a file in UTF-8 may still have itself.
func TestReadScriptWithHalfCharacter(t *testing.T) {
	if list, err := ReadScript("f", strings.NewReader("\xff\xfe'\x00\x3d\xd8'\x00")); !strings.Contains(fmt.Sprint(err), "half a") {
		t.Errorf("%+v, %v", list, err)
	}
	if list, err := ReadScript("f", strings.NewReader("\ufeff'\ufffd'")); err != nil || list[0].Text != "'\ufffd'" {
		t.Errorf("%+v, %v", list, err)
	}
}
