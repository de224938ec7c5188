package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// presence lets the instances of a service learn of each other through a shared stream. Each instance reads all
// announcements, including its own, so all instances build the same [roster]. Partitions get leaders even if that
// stream is unavailable. The exception is a new service, whose first names depend on the other instances: see
// partition.pollNames.
type presence struct {
	client   *Client
	stream   stream
	create   bool
	self     string
	run      string // a random id that distinguishes this instance from another with the same name
	twins    sync.Once
	interval time.Duration                     // the time between two announcements if nothing changes
	report   func() (streams, behind []stream) // what to announce, in sorted lists
	details  func(behind []stream) details
	changed  func()                     // is called after each new roster
	refused  func(lasted time.Duration) // is called for each announcement that is refused for lack of space

	due    chan struct{} // wakes the announcer to check for changes
	asked  atomic.Bool   // another instance lacks this instance's list of streams
	news   atomic.Bool   // announce the details at the next tick
	lacks  atomic.Bool   // this instance lacks another instance's list of streams
	mu     sync.Mutex    // is held while the next roster is built
	roster atomic.Pointer[roster]
	heard  event // there is a new roster
}

// announcement is an entry of the instances' shared stream, encoded as JSON. Later releases may add fields.
type announcement struct {
	Instance string   `json:"instance"`
	Run      string   `json:"run"`
	ValidMS  int64    `json:"valid_ms"`
	Streams  []stream `json:"streams,omitzero"` // nil if they have not changed; empty if the instance is leaving
	Behind   []stream `json:"behind,omitempty"`
	Asks     bool     `json:"asks,omitempty"` // all instances should repeat their streams
	details
}

// lookEvery is how often an instance looks for changes to announce, and for partitions to hand over.
const lookEvery = 250 * time.Millisecond

// longestInterval limits presence.interval.
const longestInterval = defaultLease / 5

// validity is how long an announcement stays valid, if announcements are repeated at this interval.
func validity(interval time.Duration) time.Duration { return interval * 7 / 2 }

func newPresence(c *Client, service string, opts Options) *presence {
	p := &presence{
		client: c, stream: stream(service + "_instances"), create: opts.Create, self: cmp.Or(opts.Name, rand.Text()),
		interval: min(max(cmp.Or(opts.Lease, defaultLease)/5, lookEvery), longestInterval), due: make(chan struct{}, 1),
	}
	p.run = rand.Text()
	p.roster.Store(new(roster))
	return p
}

// open checks the stream, or creates it.
func (p *presence) open(ctx context.Context) error {
	err := p.client.ask(ctx, p.stream, func(conn *conn) error {
		columns, err := p.stream.columns(conn)
		if hasCode(err, codeNoStream) && p.create {
			return p.stream.createIndependent(conn, "", "writers = 'any'", "retention = '10min'")
		}
		if err != nil {
			return err
		}
		shared, _, err := p.stream.sharing(conn)
		if err == nil && !(shared && holdsBytes(columns)) {
			return fmt.Errorf("stream %q is of another kind", string(p.stream))
		}
		if err != nil {
			return err
		}
		return p.warnOfGrowth(conn)
	})
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("the instances need a stream as from CREATE STREAM %s WITH (writers = 'any', retention = '10min'): %w",
			p.stream.sql(), err)
	}
	return err
}

// warnOfGrowth logs a warning if the stream has no retention, which walle restore usually leaves out. The client does not
// set the retention itself, because nothing proves that the stream holds only announcements.
func (p *presence) warnOfGrowth(conn *conn) error {
	found, err := conn.query("SELECT name FROM walle.streams WHERE name = $1 AND retention_ms IS NULL AND retention_bytes IS NULL", p.stream)
	if err == nil && found.row != nil {
		p.client.log().Warn("walle: the instances' stream has no retention, so it grows without limit", "stream", string(p.stream),
			"hint", fmt.Sprintf("Run ALTER STREAM %s SET (retention = '10min')", p.stream.sql()))
	}
	return err
}

func (p *presence) warn(ctx context.Context, err error) {
	if ctx.Err() == nil {
		p.client.log().Warn("walle: leaders are not being spread", "stream", string(p.stream), "error", err)
	}
}

// readAll follows the stream until ctx ends.
func (p *presence) readAll(ctx context.Context) {
	for pause := p.interval; ctx.Err() == nil; pause = min(2*pause, warnEvery) {
		p.warn(ctx, p.read(ctx))
		sleep(ctx, pause)
		_ = p.open(ctx) // the stream may have been dropped; the next read reports an error
	}
}

func (p *presence) read(ctx context.Context) error {
	tail, err := p.client.Tail(ctx, string(p.stream))
	if err != nil {
		return err
	}
	p.lacks.Store(true)
	signal(p.due)
	for e, err := range p.client.Follow(ctx, string(p.stream), tail) {
		if err != nil {
			return err
		}
		if a := new(announcement); json.Unmarshal(e.Data, a) == nil && a.Instance != "" {
			p.hear(a)
		}
	}
	return nil
}

func setOf(list []stream) map[stream]bool {
	set := make(map[stream]bool, len(list))
	for _, s := range list {
		set[s] = true
	}
	return set
}

func (p *presence) hear(a *announcement) {
	if a.Instance == p.self && a.Run != p.run {
		p.twins.Do(func() {
			p.client.log().Warn("walle: another instance has the same Options.Name, so leaders are neither spread nor found",
				"name", p.self)
		})
	}
	if a.Asks && a.Instance != p.self {
		p.asked.Store(true)
		signal(p.due)
	}
	next := &instance{streams: setOf(a.Streams), behind: setOf(a.Behind), heard: now(), details: a.details}
	next.expires = next.heard + time.Duration(a.ValidMS)*time.Millisecond
	p.update(func(instances map[string]*instance) bool {
		known := instances[a.Instance]
		switch {
		case a.Streams != nil:
			instances[a.Instance] = next
			return known == nil || !maps.Equal(known.streams, next.streams)
		case known != nil:
			next.streams = known.streams
			instances[a.Instance] = next
		default:
			p.lacks.Store(true)
		}
		return false
	})
}

// forgetSilent removes the instances whose last announcement has expired.
func (p *presence) forgetSilent() {
	for name, silent := range p.roster.Load().instances {
		if now() >= silent.expires {
			p.update(func(instances map[string]*instance) bool {
				if instances[name] == silent {
					delete(instances, name)
				}
				return len(silent.streams) > 0
			})
		}
	}
}

// update publishes a new roster. It first calls the function change, which edits the roster's instances and reports
// whether the partitions must be spread anew.
func (p *presence) update(change func(map[string]*instance) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := *p.roster.Load()
	next.instances = maps.Collect(maps.All(next.instances))
	if change(next.instances) {
		next.preferred, next.since = spread(next.instances), now()
	}
	p.roster.Store(&next)
	p.heard.notify()
	p.changed()
}

// announceAll announces each change, and repeats that this instance is alive, until ctx ends. An announcement expires
// before the leases of a dead instance do, so its partitions have their successors by then.
func (p *presence) announceAll(ctx context.Context) {
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	var toldStreams, toldBehind []stream // toldStreams is nil after a failure
	var space shortage
	var repeatAt, warnAt time.Duration
	for {
		select {
		case <-look.C:
		case <-p.due:
		case <-ctx.Done():
			return
		}
		p.forgetSilent()
		streams, behind := p.report()
		a := announcement{
			Instance: p.self, Run: p.run, ValidMS: validity(p.interval).Milliseconds(), Behind: behind, Asks: p.lacks.Swap(false),
		}
		if p.asked.Swap(false) || a.Asks || toldStreams == nil || !slices.Equal(streams, toldStreams) {
			a.Streams = append([]stream{}, streams...)
			toldStreams = a.Streams
		}
		if !p.news.Swap(false) && a.Streams == nil && slices.Equal(behind, toldBehind) && now() < repeatAt {
			continue
		}
		a.details, toldBehind, repeatAt = p.details(behind), behind, now()+p.interval-lookEvery/2
		err := p.publish(ctx, a)
		if lasted, refused := space.note(err); refused {
			p.refused(lasted)
		}
		if err != nil {
			toldStreams = nil
			if now() >= warnAt {
				warnAt = now() + warnEvery
				p.warn(ctx, err)
			}
		}
	}
}

func (p *presence) publish(ctx context.Context, a announcement) error {
	data, err := json.Marshal(a)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, publishPatience)
	defer cancel()
	_, err = p.client.Publish(ctx, string(p.stream), Event{Data: data})
	return err
}

// announceNow triggers an announcement, and waits up to a second until the function shown returns true for this
// instance's entry in the roster. The function gets nil if there is no such entry.
func (p *presence) announceNow(ctx context.Context, shown func(self *instance) bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	signal(p.due)
	// After a timeout, the successors merely start later.
	_ = p.heard.await(ctx, func() bool { return shown(p.roster.Load().instances[p.self]) })
}
