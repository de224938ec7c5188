// Command notices prints the licences of all that is linked into walle besides its own
// source: of Go, of each module, of C files that have one of their own, of the
// library that the console embeds, and of PostgreSQL's catalogs. A release has to carry them.
//
//	go run ./tools/notices >THIRD_PARTY_NOTICES
//
// It fails if a module has no licence.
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
		module{Path: "PostgreSQL", Version: "15", Dir: "pgfront/query/pgdata"})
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

// module is what go list tells of one.
type module struct {
	Path, Version, Dir string
	Main               bool
}

// linked lists the modules with packages in walle, and Go itself.
func linked() ([]module, error) {
	goroot, err := goCommand("env", "GOROOT")
	if err != nil {
		return nil, err
	}
	text, err := goCommand("list", "-deps", "-json=Module", "./cmd/walle")
	if err != nil {
		return nil, err
	}
	modules := []module{{Path: "Go", Version: runtime.Version(), Dir: strings.TrimSpace(string(goroot))}}
	for packages := json.NewDecoder(bytes.NewReader(text)); ; {
		var p struct{ Module *module }
		err := packages.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if p.Module != nil && !p.Module.Main && !slices.Contains(modules, *p.Module) {
			modules = append(modules, *p.Module)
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
	licenceFile = regexp.MustCompile(`(?i)(^|_)(licen[cs]e|copying|notice)`)
	cComment    = regexp.MustCompile(`(?s)/\*.*?\*/`)
	grant       = regexp.MustCompile(`Redistribution and use in source|Permission (to use|is hereby granted)`)
)

// licences returns the texts of a module, each once.
func (m module) licences() ([]string, error) {
	entries, err := os.ReadDir(m.Dir)
	if err != nil {
		return nil, err
	}
	var texts []string
	for _, e := range entries {
		if e.Type().IsRegular() && licenceFile.MatchString(e.Name()) && filepath.Ext(e.Name()) != ".go" {
			text, err := os.ReadFile(filepath.Join(m.Dir, e.Name()))
			if err != nil {
				return nil, err
			}
			texts = append(texts, strings.TrimSpace(string(text)))
		}
	}
	if m.Path == "Go" { // all of it is under one licence
		return texts, nil
	}
	err = filepath.WalkDir(m.Dir, func(path string, d fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || d.IsDir() || ext != ".c" && ext != ".h" {
			return err
		}
		text, err := os.ReadFile(path)
		for _, comment := range cComment.FindAllString(string(text), -1) {
			if grant.MatchString(comment) && !slices.Contains(texts, comment) {
				texts = append(texts, comment)
			}
		}
		return err
	})
	return texts, err
}
