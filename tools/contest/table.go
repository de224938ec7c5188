package contest

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
)

// A Metric is what a row of a table shows.
type Metric struct {
	Title  string
	Format string // the format of a value, including its unit
	Cost   bool   // less is better
}

// Rate returns a metric that counts events per second.
func Rate(title string) Metric { return Metric{title, "%.0f/s", false} }

// Cost returns the metric of a time or a size.
func Cost(title, format string) Metric { return Metric{title, format, true} }

// A Table collects the figures of all rounds.
type Table struct {
	Entrants []string  // the table's columns; the first entrant is compared with the others
	Asides   []string  // entrants that do not count as rivals; each gets its own column of ratios
	Progress io.Writer // gets each figure at once; may be nil
	rows     []row
}

type row struct {
	Metric
	rounds map[string][]float64 // the figures of all rounds, by entrant
	cells  map[string]string
}

// Add adds an entrant's figure of the next round. Its cell shows the median.
func (t *Table) Add(entrant string, m Metric, value float64) {
	r := t.enter(entrant, m.Title, fmt.Sprintf(m.Format, value))
	r.Metric, r.rounds[entrant] = m, append(r.rounds[entrant], value)
	r.cells[entrant] = fmt.Sprintf(m.Format, Median(r.rounds[entrant]))
}

// Note sets a cell to a text, which is not compared.
func (t *Table) Note(entrant, title, format string, args ...any) {
	t.enter(entrant, title, fmt.Sprintf(format, args...))
}

func (t *Table) enter(entrant, title, text string) *row {
	if t.Progress != nil {
		fmt.Fprintf(t.Progress, "%-10s  %s: %s\n", entrant, title, text)
	}
	i := slices.IndexFunc(t.rows, func(r row) bool { return r.Title == title })
	if i < 0 {
		i, t.rows = len(t.rows), append(t.rows, row{Metric{Title: title}, map[string][]float64{}, map[string]string{}})
	}
	t.rows[i].cells[entrant] = text
	return &t.rows[i]
}

// Write writes the table. A ratio above 1 means that the first entrant is better. There is one column of ratios for
// each of the Asides. The last column compares the first entrant with its best rival.
func (t *Table) Write(w io.Writer) error {
	var rivals []string
	var opponents [][]string // the opponents for each column of ratios
	for _, e := range t.Entrants[1:] {
		if slices.Contains(t.Asides, e) {
			opponents = append(opponents, []string{e})
		} else {
			rivals = append(rivals, e)
		}
	}
	if rivals != nil {
		opponents = append(opponents, rivals)
	}
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	heads := slices.Concat([]string{"figure"}, t.Entrants, slices.Repeat([]string{"advantage of " + t.Entrants[0]}, len(opponents)))
	fmt.Fprintln(out, strings.Join(heads, "\t"))
	for _, r := range t.rows {
		cells := []string{r.Title}
		for _, e := range t.Entrants {
			cells = append(cells, cmp.Or(r.cells[e], "-"))
		}
		for _, others := range opponents {
			cells = append(cells, r.verdict(t.Entrants[0], others))
		}
		fmt.Fprintln(out, strings.Join(cells, "\t"))
	}
	return out.Flush()
}

// verdict describes an entrant's median advantage over its strongest opponent.
func (r row) verdict(of string, opponents []string) string {
	text, least := "-", math.Inf(1)
	for _, other := range opponents {
		if ratios := r.advantages(of, other); len(ratios) > 0 && Median(ratios) < least {
			least = Median(ratios)
			text = fmt.Sprintf("%.2f x %s (%s)", least, other, spread(ratios))
		}
	}
	return text
}

// advantages returns how many times as good one entrant was as another, in each round.
func (r row) advantages(of, over string) (ratios []float64) {
	ours, theirs := r.rounds[of], r.rounds[over]
	if r.Cost {
		ours, theirs = theirs, ours
	}
	for round := range min(len(ours), len(theirs)) {
		ratios = append(ratios, ours[round]/theirs[round])
	}
	return ratios
}

// spread describes how much the ratios vary. With fewer than MinRounds ratios, it gives their range. Otherwise it
// gives a confidence interval for their median, and says whether the median differs from 1 by more than chance.
func spread(ratios []float64) string {
	if len(ratios) < MinRounds {
		return fmt.Sprintf("%.2f to %.2f", slices.Min(ratios), slices.Max(ratios))
	}
	low, high := confidence(ratios)
	text := fmt.Sprintf("95 %% within %.2f to %.2f", low, high)
	switch {
	case low > 1:
		text += ": better"
	case high < 1:
		text += ": WORSE"
	}
	return text
}

// MinRounds is the least number of rounds that can tell a difference from chance.
const MinRounds = 6

// confidence returns a range that holds the true median with a chance of at least 95 %. It assumes no distribution:
// like the toss of a coin, each sample is equally likely to be below or above the median.
func confidence(samples []float64) (low, high float64) {
	s, n := slices.Sorted(slices.Values(samples)), len(samples)
	exactly := math.Pow(0.5, float64(n)) // the chance that k samples are below the median
	k := 0
	for atMost := exactly; atMost <= 0.025 && k < n/2; atMost += exactly {
		exactly *= float64(n-k) / float64(k+1)
		k++
	}
	return s[k-1], s[n-k]
}
