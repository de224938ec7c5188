package console

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

func rendered(t *testing.T, name string, data any) string {
	t.Helper()
	templates, err := parseTemplates()
	must(t, err)
	var page strings.Builder
	must(t, templates.ExecuteTemplate(&page, name, data))
	return page.String()
}

var tag = regexp.MustCompile(`<[^>]*>`)

// textOf returns the text of a piece of HTML, with « and » around what can be folded.
func textOf(page string) string {
	page = strings.NewReplacer(`<div class="members">`, "«", "</details>", "»").Replace(page)
	return html.UnescapeString(tag.ReplaceAllString(page, ""))
}

// A value must show what is stored, on one line and whole, also if it was cut or looks like markup.
func TestShownValues(t *testing.T) {
	for _, test := range []struct{ sent, view, line, whole string }{
		{`\x61ff1b0a62`, "", `a\xff\x1b\nb`, `a\xff\x1b` + "\nb"},
		{`\xe280ae61`, "", `\u202ea`, `\u202ea`},
		{`\x4142`, "hex", "41 42", "00000000  41 42" + strings.Repeat(" ", 45) + "|AB|"},
		{`{"b":"[\"","a":[1.0,{}]}`, "", `{"b": "[\"", "a": [1.0, {}]}`, `{«"b": "[\"", "a": [«1.0, {}]»}»`},
		{"[[1],\n\"<b>\u202e\"]", "", `[[1], "<b>\u202e"]`, `[«[«1], »"<b>\u202e"]»`},
		{"[1,\n2]", "text", `[1,\n2]`, "[1,\n2]"},
		{`{"a":`, "", `{"a":`, `{"a":`},
		{"a" + strings.Repeat("€", 10), "", "a€€€€€€€€€…", "a€€€€€€€€€This is the first 64 KiB. An export has all of it."},
		{`[1] 2`, "", `[1] 2`, `[1] 2`},
		{`{"a":[true,"12345678901234567\n"]}`, "", `{"a": [true, "12345678901234567\…`,
			`{«"a": [«true, "12345678901234567\»»This is the first 64 KiB. An export has all of it.`},
	} {
		c, d := column{OID: pgtype.ByteaOID}, display{view: test.view, maxBytes: 30}
		whole := textOf(rendered(t, "fields", d.fields([]column{c}, [][]byte{[]byte(test.sent)})))
		d.oneLine = true
		line := textOf(rendered(t, "line", d.value(c, []byte(test.sent))))
		if line != test.line || strings.TrimSpace(whole) != test.whole {
			t.Errorf("%s as %q: line %q, whole %q", test.sent, test.view, line, whole)
		}
	}
}

// However deeply JSON is nested, the page must stay in proportion and lose nothing.
func TestDeepJSON(t *testing.T) {
	deep := strings.Repeat("[1, ", 1000) + "2" + strings.Repeat("]", 1000)
	text := textOf(rendered(t, "members", display{maxBytes: len(deep)}.value(column{}, []byte(deep)).Members))
	if strings.Count(text, "«") != maxDepth || strings.NewReplacer("«", "", "»", "").Replace(text) != deep {
		t.Errorf("shown as %s", text)
	}
}

// A name must not hide characters or reorder a page, but a link must still lead to it.
func TestShownNames(t *testing.T) {
	const name = "a\u202e\x1b\nb"
	for template, data := range map[string]any{
		"stream-link":     name,
		"writer-name":     writer{Name: name},
		"problem":         &problem{Title: name},
		"page-details":    pageView{page: page{Title: name}},
		"panel-columns":   panelView{Data: []column{{Name: name}}},
		"panel-summary":   panelView{Data: stream{Key: new(name)}},
		"panel-consumers": panelView{Data: consumersView{Consumers: []consumer{{Name: name}}}},
	} {
		page := rendered(t, template, data)
		if !strings.Contains(page, `a\u202e\x1b\nb`) || strings.ContainsAny(page, "\u202e\x1b") {
			t.Errorf("%s: %q", template, page)
		}
	}
	if page := rendered(t, "stream-link", name); !strings.Contains(page, "stream=a%E2%80%AE%1B%0Ab") {
		t.Errorf("link: %q", page)
	}
}
