package rig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Patch plants a fault in one file of the source tree. It replaces pieces of text, each of which occurs once.
type Patch struct {
	File  string
	Edits map[string]string
}

// Apply returns the changed text of the file in the tree at root.
func (p *Patch) Apply(root string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(root, p.File))
	if err != nil {
		return nil, err
	}
	for old, replacement := range p.Edits {
		if n := bytes.Count(text, []byte(old)); n != 1 {
			return nil, fmt.Errorf("%q occurs %d times in %s", old, n, p.File)
		}
		text = bytes.Replace(text, []byte(old), []byte(replacement), 1)
	}
	return text, nil
}

// overlay writes an overlay file for "go build", which makes the compiler read the patched text in place of the
// original.
func (p *Patch) overlay(root, file string) error {
	text, err := p.Apply(root)
	if err != nil {
		return err
	}
	list, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, p.File): file + ".go"}})
	return errors.Join(err, os.WriteFile(file+".go", text, 0o644), os.WriteFile(file, list, 0o644))
}

// Build compiles a command of this source tree, such as "cmd/walle", to the absolute path program. The patch may be nil.
func Build(command, program string, patch *Patch) error {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/walle-log/walle").Output()
	if err != nil {
		return fmt.Errorf("find the source tree: %w", err)
	}
	root := strings.TrimSpace(string(out))
	cmd := exec.Command("go", "build", "-C", filepath.Join(root, command), "-ldflags=-s -w", "-o", program)
	if patch != nil {
		if err := patch.overlay(root, program+".overlay"); err != nil {
			return err
		}
		cmd.Args = append(cmd.Args, "-overlay="+program+".overlay")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", command, err, out)
	}
	return nil
}

// Program returns $WALLE_PROGRAM, or else builds walle in dir.
func Program(dir string) (string, error) {
	if program := os.Getenv("WALLE_PROGRAM"); program != "" {
		return program, nil
	}
	program := filepath.Join(dir, "walle")
	return program, Build("cmd/walle", program, nil)
}
