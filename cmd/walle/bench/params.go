package bench

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/walle-log/walle/internal/size"
)

// params are the parameters of a load.
type params struct {
	warmUp   time.Duration
	duration time.Duration // 0 means the load's default
	count    int64         // number of operations to measure; 0 measures for duration

	size      sizes
	inFlight  int
	sessions  int
	streams   int
	keys      int
	group     int
	workers   int
	batch     int
	stuck     int
	scheduled int
	rate      float64 // 0 means the load's default
	pause     time.Duration
	entries   int
	lease     time.Duration
	rounds    int64
	backlog   size.Bytes
	volume    size.Bytes
	retention size.Bytes
	beside    string
	slowest   int
	binary    bool
	spread    bool

	storeDelay time.Duration
	text       bool
}

func defaults() params {
	return params{
		warmUp: time.Second, size: sizes{1 << 10, 1 << 10}, inFlight: 1000, sessions: 64, group: 100, entries: 200_000,
		keys: 10_000, lease: time.Second, rounds: 3, backlog: 1 << 30, volume: 2 << 30, workers: 32, batch: 10,
		storeDelay: 100 * time.Millisecond,
	}
}

// flags adds a flag for each parameter. The current values of p are the defaults.
func (p *params) flags(f *pflag.FlagSet) {
	f.DurationVar(&p.warmUp, "warm-up", p.warmUp, "how long a load runs before it is measured")
	f.DurationVar(&p.duration, "duration", p.duration, "how long a load is measured (default 3s, 6s for each turn of backup, 30s for backfill, and 1m for memory)")
	f.Int64Var(&p.count, "count", p.count, "measure the first `n` operations instead of a time")
	f.IntVar(&p.slowest, "slowest", p.slowest, "list the `n` slowest operations that do not overlap, with their time of day")
	f.Var(&p.size, "size", "`bytes` of an entry: 100, 1KiB, or evenly distributed, 100..4KiB")
	f.IntVar(&p.inFlight, "in-flight", p.inFlight, "how many operations a session has in flight, for loads with many")
	f.IntVar(&p.sessions, "sessions", p.sessions, "how many sessions, for loads with many")
	f.IntVar(&p.keys, "keys", p.keys, "how many keys the loads named versions and ordered have")
	f.IntVar(&p.workers, "workers", p.workers, "how many workers, for loads with a consumer")
	f.IntVar(&p.batch, "batch", p.batch, "how many entries a worker receives at once")
	f.IntVar(&p.stuck, "stuck", p.stuck, "begin the load named ordered with `n` more entries of a key whose worker hangs")
	f.IntVar(&p.scheduled, "scheduled", p.scheduled, "begin the loads named workers, due and due-kill with `n` jobs that are due within a year")
	f.IntVar(&p.streams, "streams", p.streams, "how many streams sustained has (default 500), or sessions; there, those without a session are idle")
	f.IntVar(&p.group, "group", p.group, "entries of a group, for loads with groups")
	f.Float64Var(&p.rate, "rate", p.rate, "operations a second of an open loop (default: 80 % of the result of window in this run; 500 for tail; 200 for due; none for sustained)")
	f.DurationVar(&p.pause, "pause", p.pause, "how long one and point wait before each operation")
	f.IntVar(&p.entries, "entries", p.entries, "how many entries the reading loads create and read")
	f.DurationVar(&p.lease, "lease", p.lease, "lease of the writers in force and kill")
	f.Int64Var(&p.rounds, "rounds", p.rounds, "how often force, kill and due-kill take over, and filter, backup and the archive loads measure")
	f.Var(&p.backlog, "backlog", "how much data a node has missed in the load backfill, or a backup has to copy")
	f.Var(&p.volume, "volume", "how much data the archive loads append, and sustained unless --duration or --count is given")
	f.Var(&p.retention, "retention", "retention_bytes of each stream of sustained")
	f.StringVar(&p.beside, "beside", p.beside, "what runs during sustained: a scan, or with --demo a backup, a repair or an archive of a --backlog")
	f.DurationVar(&p.storeDelay, "store-delay", p.storeDelay, "add this time to each request to the archive")
	f.BoolVar(&p.text, "text", p.text, "the archive loads append text that can be compressed, instead of random bytes")
	f.BoolVar(&p.binary, "binary", p.binary, "COPY in binary format instead of text")
	f.BoolVar(&p.spread, "spread", p.spread, "distribute sessions over the nodes instead of using only the first")
}

func (p *params) validate() error {
	for _, least := range []struct {
		flag         string
		value, least float64
	}{
		{"warm-up", p.warmUp.Seconds(), 0}, {"duration", p.duration.Seconds(), 0}, {"pause", p.pause.Seconds(), 0}, {"count", float64(p.count), 0},
		{"in-flight", float64(p.inFlight), 1}, {"sessions", float64(p.sessions), 1}, {"streams", float64(p.streams), 0},
		{"group", float64(p.group), 1}, {"rate", p.rate, 0}, {"entries", float64(p.entries), 1}, {"rounds", float64(p.rounds), 1},
		{"keys", float64(p.keys), 1}, {"slowest", float64(p.slowest), 0}, {"store-delay", p.storeDelay.Seconds(), 0},
		{"workers", float64(p.workers), 1}, {"batch", float64(p.batch), 1}, {"stuck", float64(p.stuck), 0},
		{"scheduled", float64(p.scheduled), 0},
	} {
		if least.value < least.least {
			return fmt.Errorf("--%s %v: at least %v", least.flag, least.value, least.least)
		}
	}
	if p.beside != "" && companions[p.beside] == nil {
		return fmt.Errorf("--beside %s: give scan, backup, repair or archive", p.beside)
	}
	return nil
}

// A spec is a load with its parameters, as in window:size=100,in-flight=10.
type spec struct {
	text   string
	kind   kind
	params params
}

// parseSpec parses a spec. p has the values of the parameters that text does not set.
func parseSpec(text string, p params) (spec, error) {
	name, rest, _ := strings.Cut(text, ":")
	k, err := kindOf(name)
	if err != nil {
		return spec{}, err
	}
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	p.flags(f)
	for _, setting := range strings.FieldsFunc(rest, func(r rune) bool { return r == ',' }) {
		key, value, ok := strings.Cut(setting, "=")
		if !ok && f.Lookup(key) != nil {
			value = f.Lookup(key).NoOptDefVal
		}
		if err := f.Set(key, value); err != nil {
			return spec{}, fmt.Errorf("load %s: %w", text, err)
		}
	}
	if err := p.validate(); err != nil {
		return spec{}, fmt.Errorf("load %s: %w", text, err)
	}
	return spec{text, k, p}, nil
}

// sizes is a range of entry sizes, evenly distributed. It is the value of a flag.
type sizes struct{ least, most size.Bytes }

// sizeMost is the largest entry size. It is below the size limit of a group.
const sizeMost = 8 << 20

func (s *sizes) Set(text string) error {
	from, to, spread := strings.Cut(text, "..")
	if !spread {
		to = from
	}
	var next sizes
	if err := next.least.Set(from); err != nil {
		return err
	}
	if err := next.most.Set(to); err != nil {
		return err
	}
	if next.least > next.most || next.most > sizeMost {
		return fmt.Errorf("%q: sizes go from the smaller to the larger, up to %d", text, sizeMost)
	}
	*s = next
	return nil
}

func (s *sizes) String() string {
	if s.least == s.most {
		return s.least.String()
	}
	return s.least.String() + ".." + s.most.String()
}

func (s *sizes) Type() string { return "sizes" }

// payloads generates the data of entries. Only one goroutine may use it.
type payloads struct {
	sizes  sizes
	random *rand.Rand
	chance []byte // the pool of random, incompressible bytes from which payloads are sliced
}

func newPayloads(s sizes, seed uint64) *payloads {
	p := &payloads{sizes: s, random: rand.New(rand.NewPCG(seed, 1)), chance: noise()}
	if size := 2 * int(s.most); size > len(p.chance) {
		p.chance = randomBytes(size)
	}
	return p
}

// noise is the default pool of random bytes. It is so large that even a backup's compression finds hardly any
// repetition among entries.
var noise = sync.OnceValue(func() []byte { return randomBytes(16 << 20) })

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
	return b
}

// fork returns a generator for another goroutine, with its own sequence. It shares the pool of data.
func (p *payloads) fork(seed uint64) *payloads {
	return &payloads{sizes: p.sizes, random: rand.New(rand.NewPCG(seed, 2)), chance: p.chance}
}

// next returns the data of another entry. The slice stays valid, and must not be modified.
func (p *payloads) next() []byte {
	n := int(p.sizes.least)
	if spread := int(p.sizes.most) - n; spread > 0 {
		n += p.random.IntN(spread + 1)
	}
	from := p.random.IntN(len(p.chance) - n)
	return p.chance[from : from+n]
}
