// Command notices prints the licences of everything that is linked into walle besides its own source. That covers Go,
// each module, the packages and source files that have their own licence, the library that the console embeds, and
// PostgreSQL's catalogs. A release has to include them.
//
//	go run ./tools/notices >THIRD_PARTY_NOTICES
//
// It fails if a module has no licence.
//
// To test it: go test ./tools/notices
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

func main() {
	log.SetFlags(0)
	if err := run(os.Stdout); err != nil {
		log.Fatalf("notices: %v", err)
	}
}

func run(out io.Writer) error {
	modules, err := linked()
	if err != nil {
		return err
	}
	modules = append(modules,
		module{Path: "uPlot", Version: "1.6.32", Dir: "cmd/walle/console/static/uplot"},
		module{Path: "PostgreSQL", Version: "15", Dir: "query/pgdata"})
	for _, m := range modules {
		texts, err := m.licences()
		if err != nil {
			return err
		}
		if len(texts) == 0 {
			return fmt.Errorf("module %s has no licence in %s", m.Path, m.Dir)
		}
		fmt.Fprintf(out, "%s\n%s %s\n\n%s\n\n", strings.Repeat("=", 80), m.Path, m.Version, strings.Join(texts, "\n\n"+strings.Repeat("-", 80)+"\n\n"))
	}
	return nil
}

// module is a module as "go list" describes it.
type module struct {
	Path, Version, Dir string
	Main               bool

	folders []string // the directories of its linked packages, and their parents
}

// linked lists the modules with packages in walle, and Go itself.
func linked() ([]module, error) {
	goroot, err := goCommand("env", "GOROOT")
	if err != nil {
		return nil, err
	}
	text, err := goCommand("list", "-deps", "-json=Dir,Module", "./cmd/walle")
	if err != nil {
		return nil, err
	}
	modules := []module{{Path: "Go", Version: runtime.Version(), Dir: strings.TrimSpace(string(goroot))}}
	for packages := json.NewDecoder(bytes.NewReader(text)); ; {
		var p struct {
			Dir    string
			Module *module
		}
		err := packages.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if p.Module == nil || p.Module.Main {
			continue
		}
		i := slices.IndexFunc(modules, func(m module) bool { return m.Path == p.Module.Path })
		if i < 0 {
			i, modules = len(modules), append(modules, *p.Module)
		}
		for dir := p.Dir; len(dir) > len(p.Module.Dir); dir = filepath.Dir(dir) {
			modules[i].folders = append(modules[i].folders, dir)
		}
	}
	slices.SortFunc(modules[1:], func(a, b module) int { return strings.Compare(a.Path, b.Path) })
	return modules, nil
}

func goCommand(args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Stderr = os.Stderr
	return cmd.Output()
}

var (
	licenceFile = regexp.MustCompile(`(?i)(^|_)(licen[cs]e|copying|notice|patents)`)
	comments    = regexp.MustCompile(`(?s:/\*.*?\*/)|(?m:^//.*\n)+`)
)

// extras lists the licences that are not in one of the usual places, and any credit that a licence demands.
var extras = map[string]struct{ file, credit string }{
	"github.com/cockroachdb/crlib": {file: "licenses/BSD-golang.txt"},
	"golang.org/x/image":           {file: "font/gofont/ttfs/README"},
	"github.com/golang/freetype": {file: "licenses/ftl.txt", credit: "WALLE uses this module under the FreeType License, " +
		"and is based in part on the work of the FreeType Team.\n" +
		"Portions of this software are copyright © 2010 The FreeType Project (www.freetype.org). All rights reserved."},
}

// files lists the licence files that apply to the linked packages.
func (m module) files() (files []string, _ error) {
	for _, dir := range append([]string{m.Dir}, m.folders...) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			switch path := filepath.Join(dir, e.Name()); {
			case !licenceFile.MatchString(e.Name()) || filepath.Ext(path) == ".go":
			case !e.IsDir():
				files = append(files, path)
			case extras[m.Path].file == "":
				return nil, fmt.Errorf("%s is a folder: name the licence that applies in extras", path)
			}
		}
	}
	if file := extras[m.Path].file; file != "" {
		files = append(files, filepath.Join(m.Dir, file))
	}
	return files, nil
}

// licences returns the texts of a module, each once.
func (m module) licences() (texts []string, _ error) {
	add := func(text string) {
		if !utf8.ValidString(text) {
			text, _ = charmap.ISO8859_1.NewDecoder().String(text) // every byte is valid in ISO 8859-1, so this cannot fail
		}
		if text = strings.TrimSpace(text); text != "" && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	add(extras[m.Path].credit)
	files, err := m.files()
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		add(string(text))
	}
	if m.Path == "Go" { // all of it is under one licence
		return texts, nil
	}
	err = filepath.WalkDir(m.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !m.isSource(path) {
			return err
		}
		text, err := os.ReadFile(path)
		if !hasGrant(string(text)) {
			return err
		}
		for _, comment := range comments.FindAllString(string(text), -1) {
			if hasGrant(comment) {
				add(comment)
			}
		}
		return err
	})
	return texts, err
}

// isSource reports whether a file of the module may be compiled into the program.
func (m module) isSource(path string) bool {
	ext, dir := filepath.Ext(path), filepath.Dir(path)
	isLinked := (dir == m.Dir || slices.Contains(m.folders, dir)) && !strings.HasSuffix(path, "_test.go")
	return ext == ".c" || ext == ".h" || (ext == ".go" && isLinked)
}

func hasGrant(text string) bool {
	return strings.Contains(text, "Redistribution and use in source") || strings.Contains(text, "Permission to use") ||
		strings.Contains(text, "Permission is hereby granted")
}
