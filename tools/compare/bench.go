package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// result is what walle bench --json says about a load. What it has not measured is 0.
type result struct {
	Load             string
	Seconds, Entries float64
	Errors           map[string]int
	Latency          struct {
		P50, P99 float64
		P999     float64 `json:"p99_9"`
	} `json:"latency_ms"`
	Written   float64   `json:"written_per_byte"`
	Resident  []float64 `json:"resident_most_bytes"` // of each node
	Processor struct {
		Nodes    float64   `json:"nodes_us"`
		Switches []float64 `json:"context_switches"` // of each node
	}
}

// bench runs all loads once, on nodes of program. It calls started with the id of the session that has all processes
// of the run.
func (o *options) bench(ctx context.Context, program string, started func(session int)) ([]result, error) {
	dir, err := os.MkdirTemp("", "walle-compare-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "run.json")
	cmd := exec.CommandContext(ctx, o.new, append([]string{"bench", "--demo", "--program", program, "--json", file}, o.args...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it removes its cluster
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	started(cmd.Process.Pid)
	if err := cmd.Wait(); err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, &out)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var run struct{ Results []result }
	if err := json.Unmarshal(text, &run); err != nil {
		return nil, fmt.Errorf("%v: %w", cmd, err)
	}
	for _, r := range run.Results {
		if len(r.Errors) > 0 {
			return nil, fmt.Errorf("%s: load %s had errors, by SQLSTATE: %v", program, r.Load, r.Errors)
		}
	}
	return run.Results, ctx.Err()
}
