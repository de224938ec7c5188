package slt

import (
	"fmt"
	"slices"
	"strings"
)

const (
	diffContext = 3    // the equal lines that are shown before the first change, and after the last
	diffMost    = 2000 // the most lines for which the quadratic table of changes is affordable
)

// diff shows the changes from want (-) to got (+).
func diff(want, got []string) string {
	before, after := equalEnds(want, got)
	before, after = max(0, before-diffContext), max(0, after-diffContext)
	want, got = want[before:len(want)-after], got[before:len(got)-after]

	lines := []string{"(- expected, + actual)"}
	if before > 0 {
		lines = append(lines, fmt.Sprintf("  (%d more, equal)", before))
	}
	lines = append(lines, changes(want[:min(len(want), diffMost)], got[:min(len(got), diffMost)])...)
	switch {
	case max(len(want), len(got)) > diffMost:
		lines = append(lines, "  (the rest is not shown)")
	case after > 0:
		lines = append(lines, fmt.Sprintf("  (%d more, equal)", after))
	}
	return indent(strings.Join(lines, "\n"))
}

// equalEnds counts the equal lines at the start of both lists, and then those at the end of what remains.
func equalEnds(a, b []string) (before, after int) {
	most := min(len(a), len(b))
	for before < most && a[before] == b[before] {
		before++
	}
	for before+after < most && a[len(a)-1-after] == b[len(b)-1-after] {
		after++
	}
	return before, after
}

// changes marks each line as removed, added or kept, based on the longest common subsequence of want and got.
func changes(want, got []string) (lines []string) {
	common := make([][]int, len(want)+1) // common[i][j] is the length of the common subsequence of want[i:] and got[j:]
	for i := range common {
		common[i] = make([]int, len(got)+1)
	}
	for i, w := range slices.Backward(want) {
		for j := len(got) - 1; j >= 0; j-- {
			if w == got[j] {
				common[i][j] = common[i+1][j+1] + 1
			} else {
				common[i][j] = max(common[i+1][j], common[i][j+1])
			}
		}
	}
	for i, j := 0, 0; i < len(want) || j < len(got); {
		switch {
		case i < len(want) && j < len(got) && want[i] == got[j]:
			lines = append(lines, "  "+want[i])
			i, j = i+1, j+1
		case j == len(got) || i < len(want) && common[i+1][j] >= common[i][j+1]:
			lines = append(lines, "- "+want[i])
			i++
		default:
			lines = append(lines, "+ "+got[j])
			j++
		}
	}
	return lines
}
