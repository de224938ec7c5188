package terminal

import (
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"time"
)

// Bar shows the progress of a long run: on a terminal as a line that changes, elsewhere as a line now and then.
// It is safe for concurrent use.
type Bar struct {
	out      io.Writer
	terminal bool
	bytes    bool // the bar counts bytes, not entries

	mu     sync.Mutex // guards what follows, and out
	total  uint64
	before uint64 // done by earlier runs
	done   uint64
	began  time.Time
	shown  time.Time
	width  int // length of the text on the terminal's line
}

// Unknown is the total of a run whose end is not known. Its bar shows only the speed.
const Unknown = math.MaxUint64

const (
	barEvery  = 100 * time.Millisecond
	lineEvery = 10 * time.Second
	barWidth  = 30
)

// NewBar returns the bar of a run that counts entries, and writes its messages to out.
func NewBar(out io.Writer) *Bar { return &Bar{out: out, terminal: Is(out)} }

// NewByteBar is NewBar for a run that counts bytes.
func NewByteBar(out io.Writer) *Bar { return &Bar{out: out, terminal: Is(out), bytes: true} }

// Again returns a bar for the next part of the run.
func (b *Bar) Again() *Bar { return &Bar{out: b.out, terminal: b.terminal, bytes: b.bytes} }

// Start starts the measurement. The parameter done is the part of the total that earlier runs have completed.
func (b *Bar) Start(done, total uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.startLocked(done, total)
}

func (b *Bar) startLocked(done, total uint64) {
	b.before, b.done, b.total = done, done, total
	b.began = time.Now()
	b.shown = b.began
}

// Add records that n more entries or bytes are done, and updates the display if an update is due. The parameter what
// describes the current work.
func (b *Bar) Add(n uint64, what string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.done += n
	b.drawLocked(what)
}

// Left sets the remaining amount, for a run that knows only how much is left. The first call starts the measurement.
// The amount may rise again when entries are appended meanwhile.
func (b *Bar) Left(left uint64, what string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.began.IsZero() {
		b.startLocked(0, left)
	}
	b.done = max(b.done, b.total-min(b.total, left))
	b.drawLocked(what)
}

func (b *Bar) drawLocked(what string) {
	every := lineEvery
	if b.terminal {
		every = barEvery
	}
	if time.Since(b.shown) < every {
		return
	}
	b.shown = time.Now()
	text := b.stateLocked() + ", " + what
	if !b.terminal {
		fmt.Fprintln(b.out, text)
		return
	}
	if b.total != Unknown {
		text = fmt.Sprintf("[%-*s] %s", barWidth, strings.Repeat("=", int(b.partLocked()*barWidth)), text)
	}
	line := fit(b.out, []rune(text))
	fmt.Fprintf(b.out, "\r%-*s", b.width, string(line))
	b.width = len(line)
}

// Part returns the progress, from 0 to 1.
func (b *Bar) Part() float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.partLocked()
}

func (b *Bar) partLocked() float64 {
	if b.total == 0 {
		return 1
	}
	return min(1, float64(b.done)/float64(b.total))
}

// stateLocked returns the progress, the speed and the remaining time as text.
func (b *Bar) stateLocked() string {
	rate := float64(b.done-b.before) / time.Since(b.began).Seconds()
	speed := fmt.Sprintf("%.0f entries/s", rate)
	if b.bytes {
		speed = fmt.Sprintf("%.1f MB/s", rate/1e6)
	}
	if b.total == Unknown {
		return speed
	}
	text := fmt.Sprintf("%3.0f %%", b.partLocked()*100)
	if rate > 0 && b.total > b.done {
		left := time.Duration(float64(b.total-b.done) / rate * float64(time.Second))
		text += fmt.Sprintf(", %s, %v left", speed, left.Round(time.Second))
	}
	return text
}

// Clear removes the bar from the terminal.
func (b *Bar) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clearLocked()
}

func (b *Bar) clearLocked() {
	if b.width > 0 {
		fmt.Fprintf(b.out, "\r%s\r", strings.Repeat(" ", b.width))
		b.width = 0
	}
}

// Line writes a message that is not a result.
func (b *Bar) Line(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clearLocked()
	fmt.Fprintln(b.out, text)
}
