// Command typecheck checks the types of packages and their tests for another operating system.
//
//	go run ./tools/typecheck darwin/arm64 ./...
//
// go vet would need a C compiler for that system, because of the SQL parser.
//
// It has no tests. CI runs it with: .ci/run lint
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: typecheck OS/ARCH PACKAGE…")
	}
	system, arch, _ := strings.Cut(args[0], "/")
	list := exec.Command("go", "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,CgoFiles,ImportMap,DepOnly,ForTest")
	list.Args, list.Stderr = append(list.Args, args[1:]...), os.Stderr
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=1")
	out, err := list.Output()
	if err != nil {
		return err
	}
	c := checker{files: token.NewFileSet(), parsed: map[string]*ast.File{}, done: map[string]*types.Package{"unsafe": types.Unsafe}}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p listed
		if err := packages.Decode(&p); err != nil {
			return err
		}
		// A package whose path ends in .test is a generated main package.
		if p.ImportPath != "unsafe" && !strings.HasSuffix(p.ImportPath, ".test") {
			c.check(p)
		}
	}
	return errors.Join(c.errors...)
}

// listed is a package as "go list" prints it. Each package is printed after those that it imports.
type listed struct {
	ImportPath, Dir, ForTest string
	GoFiles, CgoFiles        []string
	ImportMap                map[string]string
	DepOnly                  bool
}

type checker struct {
	files  *token.FileSet
	parsed map[string]*ast.File
	done   map[string]*types.Package
	errors []error
}

// check checks the types of one package. For a dependency, it checks only the declarations. It ignores a dependency's
// errors, which are caused by the missing C code.
func (c *checker) check(p listed) {
	var files []*ast.File
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles) {
		files = append(files, c.parse(filepath.Join(p.Dir, name)))
	}
	path, _, _ := strings.Cut(p.ImportPath, " ")
	wanted := !p.DepOnly && (p.ForTest == "" || p.ForTest == strings.TrimSuffix(path, "_test"))
	config := types.Config{FakeImportC: true, IgnoreFuncBodies: !wanted, Importer: importer{c.done, p.ImportMap}}
	config.Error = func(err error) {
		if wanted {
			c.errors = append(c.errors, err)
		}
	}
	c.done[p.ImportPath], _ = config.Check(path, c.files, files, nil) // config.Error has seen the error
}

func (c *checker) parse(name string) *ast.File {
	if c.parsed[name] == nil {
		file, err := parser.ParseFile(c.files, name, nil, parser.SkipObjectResolution)
		c.parsed[name], c.errors = file, append(c.errors, err)
	}
	return c.parsed[name]
}

type importer struct {
	done    map[string]*types.Package
	renamed map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if renamed, ok := i.renamed[path]; ok {
		path = renamed
	}
	if i.done[path] == nil {
		return nil, os.ErrNotExist
	}
	return i.done[path], nil
}
