package footprint

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/tools/rig"
)

// heap is a node's live heap, right after a collection.
type heap struct {
	bytes   int64
	profile string
}

var (
	totalLine = regexp.MustCompile(`(?m)^# HeapAlloc = (\d+)$`)
	// sampleLines has the live objects and bytes of a sample, and then its stack.
	sampleLines = regexp.MustCompile(`(?m)^(\d+): (\d+) \[.*\n((?:#\t.*\n)+)`)
	ownFrame    = regexp.MustCompile(`walle-log/walle/(\S+)\+0x\w+\s+\S+(:\d+)`)
)

func readHeap(ctx context.Context, site *rig.Site, n *rig.Node) (heap, error) {
	text, err := site.Get(ctx, "http://"+n.HTTP+"/debug/pprof/heap?gc=1&debug=1")
	total := totalLine.FindSubmatch(text)
	if total == nil {
		return heap{}, fmt.Errorf("no profile of the heap of %s: %w", n.Name, err)
	}
	bytes, err := strconv.ParseInt(string(total[1]), 10, 64)
	return heap{bytes, string(text)}, err
}

// largest lists the lines of the program that have allocated most of the heap. The sizes are estimates.
func (h heap) largest() string {
	const sampleEvery = 512 << 10 // runtime.MemProfileRate
	byLine := make(map[string]float64)
	for _, sample := range sampleLines.FindAllStringSubmatch(h.profile, -1) {
		objects, _ := strconv.ParseFloat(sample[1], 64)
		bytes, _ := strconv.ParseFloat(sample[2], 64)
		line := "libraries"
		if frame := ownFrame.FindStringSubmatch(sample[3]); frame != nil {
			line = frame[1] + frame[2]
		}
		if objects > 0 && !strings.Contains(line, "PadHeap") {
			byLine[line] += bytes / -math.Expm1(-bytes/objects/sampleEvery)
		}
	}
	lines := slices.SortedFunc(maps.Keys(byLine), func(a, b string) int { return cmp.Compare(byLine[b], byLine[a]) })
	var text strings.Builder
	for _, line := range lines[:min(len(lines), 8)] {
		fmt.Fprintf(&text, "%6.1f MiB  %s\n", byLine[line]/(1<<20), line)
	}
	return text.String()
}
