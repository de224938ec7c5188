package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Compiling a mutant takes longer than catching it. So the program of each hunter (the simulator or test that has to
// catch a mutant) is built only once, with all its mutants in it. An environment variable turns one mutant on. A
// function with a mutant begins with a changed copy of itself:
//
//	func (r *Replica) cut(keep EntryID) error {
//		if activeMutant == "its name" { return func() error { the changed body }() }
//		the body
//	}
//
// The compiler reads these files from an overlay. The source tree stays unchanged.
const mutantVariable = "WALLE_MUTANT"

// branch returns the statement that turns a mutant on, and its offset in the text of the mutant's file.
func (m *mutant) branch(text []byte) (offset int, statement string, err error) {
	if n := bytes.Count(text, []byte(m.old)); n != 1 {
		return 0, "", fmt.Errorf("mutant %q: its line occurs %d times in %s", m.name, n, m.file)
	}
	file, err := parser.ParseFile(token.NewFileSet(), m.file, text, parser.SkipObjectResolution)
	if err != nil {
		return 0, "", err
	}
	at := func(p token.Pos) int { return int(p - file.FileStart) }
	patched := bytes.Replace(text, []byte(m.old), []byte(m.new), 1)
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Body == nil || !bytes.HasPrefix(patched, text[:at(f.Body.Lbrace)+1]) || !bytes.HasSuffix(patched, text[at(f.Body.Rbrace):]) {
			continue
		}
		changed := string(patched[at(f.Type.Params.End()) : at(f.End())+len(patched)-len(text)]) // results and body
		call := "return func()" + changed + "()"
		if f.Type.Results == nil {
			call = "func()" + changed + "(); return"
		}
		return at(f.Body.Lbrace) + 1, fmt.Sprintf("\nif activeMutant == %q { %s }\n", m.name, call), nil
	}
	return 0, "", fmt.Errorf("mutant %q: it must change the body of one function of %s, and nothing else", m.name, m.file)
}

// mutate returns the text of each source file with its mutants inserted, by path. It adds a file to each changed
// package that declares activeMutant.
func mutate(root string, chosen []mutant) (map[string][]byte, error) {
	byFile := make(map[string][]mutant)
	for _, m := range chosen {
		byFile[m.path(root)] = append(byFile[m.path(root)], m)
	}
	files := make(map[string][]byte)
	for path, list := range byFile {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		branches := make(map[int]string)
		for _, m := range list {
			offset, statement, err := m.branch(text)
			if err != nil {
				return nil, err
			}
			branches[offset] += statement
		}
		for _, offset := range slices.Backward(slices.Sorted(maps.Keys(branches))) {
			text = slices.Insert(text, offset, []byte(branches[offset])...)
		}
		files[path] = text
		dir := filepath.Dir(path)
		files[filepath.Join(dir, "active_mutant.go")] = fmt.Appendf(nil,
			"package %s\nimport \"os\"\nvar activeMutant = os.Getenv(%q)\n", filepath.Base(dir), mutantVariable)
	}
	return files, nil
}

// writeOverlay writes files into dir, and returns the argument for go build -overlay.
func writeOverlay(dir string, files map[string][]byte) (string, error) {
	replace := make(map[string]string)
	for path, text := range files {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], text, 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o644)
}

// build builds the hunters' programs in dir, and returns their paths by package. Each program contains only its own
// mutants, because every changed package makes Go recompile all packages that depend on it.
func build(root, dir string, chosen []mutant) (programs map[string]string, err error) {
	byProgram := make(map[string][]mutant)
	for _, m := range chosen {
		pkg, _ := m.program()
		byProgram[pkg] = append(byProgram[pkg], m)
	}
	programs = make(map[string]string)
	for pkg, list := range byProgram {
		if programs[pkg], err = buildProgram(root, dir, list); err != nil {
			return nil, err
		}
	}
	return programs, nil
}

// buildProgram builds the one program that hunts all mutants of a list, and returns its path.
func buildProgram(root, dir string, list []mutant) (string, error) {
	files, err := mutate(root, list)
	if err != nil {
		return "", err
	}
	overlay, err := writeOverlay(dir, files)
	if err != nil {
		return "", err
	}
	pkg, isTest := list[0].program()
	path := filepath.Join(dir, strings.ReplaceAll(pkg, "/", "-"))
	args := []string{"build"}
	if isTest {
		args = []string{"test", "-c", "-vet=off"}
	}
	cmd := exec.Command("go", append(args, "-ldflags=-s -w", "-overlay", overlay, "-o", path, "./"+pkg)...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return path, nil
}
