package checks

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	relativeLink = regexp.MustCompile(`\]\(([^):]+)\)`) // a link with a colon has a scheme
	manualPath   = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	fencedBlock  = regexp.MustCompile("(?ms)^```.*?^```$")
	punctuation  = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// TestLinksResolve fails where a link in Markdown, or a page of the manual that a comment or message names,
// leads to a missing file or heading.
func TestLinksResolve(t *testing.T) {
	textFiles(t, func(name, text string) {
		if name != "tools/checks/links_test.go" { // its examples are broken on purpose
			report(t, brokenLinks(os.DirFS(root), name, text))
		}
	})
}

// TestManualIndex fails where a page of the manual cannot be reached from its index in one click.
func TestManualIndex(t *testing.T) {
	index, err := fs.ReadFile(os.DirFS(root), "docs/README.md")
	if err != nil {
		t.Fatal(err)
	}
	textFiles(t, func(name, _ string) {
		page, ok := strings.CutPrefix(name, "docs/")
		if ok && path.Ext(page) == ".md" && page != "README.md" && !strings.Contains(string(index), "]("+page+")") {
			t.Errorf("docs/README.md has no link to %s", page)
		}
	})
}

// TestBrokenLinksAreFound fails where the check of links misses a broken one, or reports a good one.
func TestBrokenLinksAreFound(t *testing.T) {
	files := fstest.MapFS{"docs/sql/a.md": {Data: []byte("# A\n\n## Stop, `kill -9`\n```sh\n# comment\n```\n")}}
	for _, c := range []struct {
		name, text string
		broken     int
	}{
		{"docs/b.md", "[a](sql/a.md), [a](sql/a.md#stop-kill--9), [sql](sql), [web](https://example.com/b.md)", 0},
		{"docs/b.md", "[a](a.md), [a](sql/a.md#stop), [a](sql/a.md#comment)", 3},
		{"docs/sql/a.md", "[top](#a), [gone](#b)", 1},
		{"main.go", "// See docs/sql/a.md#a and https://example.com/docs/b.md. handlers[i](x)", 0},
		{"main.go", `"see docs/b.md", "../docs/c.md", "docs/sql/a.md#b"`, 3},
	} {
		if found := brokenLinks(files, c.name, c.text); len(found) != c.broken {
			t.Errorf("%s: %s: found %q, want %d", c.name, c.text, found, c.broken)
		}
	}
}

func brokenLinks(files fs.FS, name, text string) (found []string) {
	for i, line := range strings.Split(text, "\n") {
		for _, target := range linkTargets(name, line) {
			if err := resolveLink(files, target); err != nil {
				found = append(found, fmt.Sprintf("%s:%d: %v", name, i+1, err))
			}
		}
	}
	return found
}

// linkTargets returns what a line of the named file refers to, as paths from the root with an optional #anchor.
func linkTargets(name, line string) (targets []string) {
	if path.Ext(name) != ".md" {
		for _, m := range manualPath.FindAllStringSubmatch(line, -1) {
			targets = append(targets, m[1])
		}
		return targets
	}
	for _, m := range relativeLink.FindAllStringSubmatch(line, -1) {
		if strings.HasPrefix(m[1], "#") {
			targets = append(targets, name+m[1])
		} else {
			targets = append(targets, path.Join(path.Dir(name), m[1]))
		}
	}
	return targets
}

func resolveLink(files fs.FS, target string) error {
	file, anchor, ok := strings.Cut(target, "#")
	if !ok {
		_, err := fs.Stat(files, file)
		return err
	}
	text, err := fs.ReadFile(files, file)
	if err == nil && !slices.Contains(anchors(string(text)), anchor) {
		return fmt.Errorf("%s has no heading #%s", file, anchor)
	}
	return err
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(page string) (names []string) {
	for _, m := range heading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page, ""), -1) {
		names = append(names, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}
