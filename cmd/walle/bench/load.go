package bench

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// A load is a kind of work for a cluster.
type load interface {
	// prepare does the part that is not measured: it creates, claims and fills streams. The site closes the sessions
	// that were opened through it. The returned work runs until its context ends or the recorder allows no further
	// operations; then it waits for the operations in flight.
	prepare(ctx context.Context, s *site, p params) (work, error)
}

// work sends operations to the cluster and records their results.
type work func(ctx context.Context, r *recorder) error

// kind describes a load.
type kind struct {
	name, about string
	unit        string // what the load counts
	load        load
	duration    time.Duration // default duration; 0 is defaultDuration
	rounds      bool          // the load runs for params.rounds rounds instead of a time
	// The load runs until it has appended params.volume, unless a duration or a count is given.
	volume    bool
	onRequest bool // the load runs only if it is named
	needsDemo bool // the load needs the nodes of --demo, for example to stop or kill them
}

const defaultDuration = 3 * time.Second

// kinds returns all loads, in the order of the listing.
func kinds() []kind {
	return []kind{
		{name: "one", unit: "appends", load: appends{inFlight: 1},
			about: "one session with one append in flight: the latency of an append"},
		{name: "window", unit: "appends", load: appends{},
			about: "one session with --in-flight appends in flight, each acknowledged on its own"},
		{name: "sessions", unit: "appends", load: sessions{},
			about: "--sessions sessions, each with a stream and one append in flight; further streams, up to --streams, are idle"},
		{name: "group", unit: "entries", load: groups{},
			about: "INSERTs of --group rows, one in flight"},
		{name: "transaction", unit: "entries", load: groups{transaction: true},
			about: "BEGIN, --group INSERTs, COMMIT, sent at once; one transaction in flight"},
		{name: "copy", unit: "rows", load: copies{},
			about: "COPY … FROM STDIN on one session; a row counts when its COPY is acknowledged"},
		{name: "open", unit: "appends", load: appends{open: true},
			about: "one session at a fixed --rate; latencies count from the time when an append was due"},
		{name: "scan", unit: "rows", load: scan{},
			about: "SELECT of all --entries entries, repeatedly"},
		{name: "point", unit: "reads", load: pointRead{},
			about: "SELECT of one entry by its id, one in flight"},
		{name: "tail", unit: "entries", load: tail{},
			about: "appends at --rate; the time from when an append was due until a TAIL on another node returns it"},
		{name: "claim", unit: "claims", load: handOver{},
			about: "RELEASE on one node, CLAIM on another; the time until the first append is acknowledged"},
		{name: "force", unit: "claims", load: takeOver{}, rounds: true,
			about: "CLAIM … FORCE while another writer has a --lease; the time until the first append is acknowledged"},
		{name: "kill", unit: "claims", load: takeOver{kill: true}, rounds: true, needsDemo: true,
			about: "kill -9 of the writer's node, CLAIM on another; the time until the first append is acknowledged"},
		{name: "columns", unit: "appends", load: columnSessions{}, onRequest: true,
			about: "like sessions, into streams with five columns, one of which has --size bytes"},
		{name: "shared", unit: "appends", load: sharedSessions{}, onRequest: true,
			about: "--sessions sessions on all nodes append to one shared stream, each with one append in flight"},
		{name: "versions", unit: "appends", load: sharedSessions{versions: true}, onRequest: true,
			about: "like shared, with --keys keys; each append gives its expected version"},
		{name: "near", unit: "appends", load: sharedLone{}, onRequest: true,
			about: "like one, into a shared stream, on its sequencer's node"},
		{name: "far", unit: "appends", load: sharedLone{remote: true}, onRequest: true,
			about: "like near, on another node"},
		{name: "workers", unit: "entries", load: jobs{}, onRequest: true,
			about: "--workers sessions on all nodes RECEIVE a --batch of the --entries, and ACK it"},
		{name: "ordered", unit: "entries", load: jobs{ordered: true}, onRequest: true,
			about: "like workers, in the order of each of --keys keys; one more key may be --stuck"},
		{name: "filter", unit: "entries", load: filtered{}, rounds: true, onRequest: true,
			about: "one worker's consumer matches one in a thousand of the --entries; all that it passes count"},
		{name: "due", unit: "entries", load: dueJobs{}, duration: 10 * time.Second, onRequest: true,
			about: "jobs become due at --rate, beside the --scheduled ones; the time until a worker has each. An early one is an error"},
		{name: "due-kill", unit: "takeovers", load: dueTakeOver{}, rounds: true, onRequest: true, needsDemo: true,
			about: "kill -9 of the dispatcher's node, with --scheduled jobs; the time until the next due job is done"},
		{name: "pickup", unit: "entries", load: pickup{}, onRequest: true,
			about: "one append at a time; the time from its start until one of the waiting --workers has the entry"},
		{name: "waiting", unit: "waits", load: waiting{}, duration: 10 * time.Second, onRequest: true, needsDemo: true,
			about: "--workers wait on an empty stream, for 5s or a --pause at a time; shows what the nodes write and compute"},
		{name: "readers", unit: "appends", load: beside{scanAll}, onRequest: true,
			about: "like open, while another session repeatedly reads --entries entries"},
		{name: "queries", unit: "appends", load: beside{queryNowAndThen}, onRequest: true,
			about: "like open, while another session computes a query every 300ms, or after each --pause"},
		{name: "stopped", unit: "appends", load: beside{stopNode}, onRequest: true, needsDemo: true,
			about: "like open, while one of the three nodes is stopped (SIGSTOP)"},
		{name: "backfill", unit: "appends", load: beside{backfill}, duration: 30 * time.Second, onRequest: true, needsDemo: true,
			about: "like open, while a node fetches a --backlog that it has missed"},
		{name: "sustained", unit: "appends", load: sustained{}, volume: true, onRequest: true,
			about: "appends to --streams streams in turn, up to a --volume; shows whether the rate falls, and how often each byte is written"},
		{name: "backup", unit: "appends", load: backupCost{}, rounds: true, onRequest: true, needsDemo: true,
			about: "like sustained, at --rate or half of the peak; in turns beside a backup of a --backlog and a plain writer of as many bytes"},
		{name: "memory", unit: "appends", load: flood{}, duration: time.Minute, onRequest: true, needsDemo: true,
			about: "a writer that is faster than the disk; shows the resident memory of the nodes"},
		archiveKind("grow", "entries", archiveGrow, "appends a --volume, which may exceed the --disk, and reads it back; shows the nodes' memory"),
		archiveKind("scan", "rows", archiveScan, "SELECT of an archived --volume and of a local one, in turns"),
		archiveKind("point", "reads", archivePoint, "SELECT of one archived entry by its id; shows the requests to the store"),
		archiveKind("cost", "appends", archiveCost, "like window, with and without archiving in turns; compares the nodes' processor time"),
		archiveKind("replace", "nodes", archiveReplace, "the time to replace a node, with an archived --volume and without"),
		archiveKind("quiet", "appends", archiveQuiet, "rare appends to 1,000 or --streams archived streams; shows how many objects they make"),
	}
}

func archiveKind(name, unit string, l archiveLoad, about string) kind {
	return kind{name: "archive-" + name, unit: unit, load: l, about: about, rounds: true, onRequest: true, needsDemo: true}
}

func kindOf(name string) (kind, error) {
	var names []string
	for _, k := range kinds() {
		if k.name == name {
			return k, nil
		}
		names = append(names, k.name)
	}
	return kind{}, fmt.Errorf("there is no load %q: there are %s", name, strings.Join(names, ", "))
}

// standard returns the loads that run if the command line names none. They take about a minute.
func standard(demo bool) []string {
	var names []string
	for _, k := range kinds() {
		if k.onRequest || k.needsDemo && !demo {
			continue
		}
		names = append(names, k.name)
		if k.name == "window" || k.name == "copy" || k.name == "scan" {
			names = append(names, k.name+":size=100")
		}
	}
	return names
}
