package rpc

import "math"

// These are the methods. The comment after each gives its format, as "request → answer". Each name in a format
// stands for a word, which is a big-endian number of 8 bytes. Brackets enclose a part that is repeated.
const (
	// Bounds asks for a replica's bounds. The node answers once the commit is above the entry after, or after wait
	// milliseconds.
	Bounds = "engine/bounds" // stream, after, wait → first, commit
	// Within asks for the start of the longest suffix of a replica that fits in some bytes; 0 if the node cannot tell.
	Within = "engine/within" // stream, commit, bytes → entry
	// Wall asks for a node's time of day, in µs since 1970.
	Wall = "engine/wall" // → time
	// Clock asks for the time of a node's machine, and for that of the majority if the node has ever learned it.
	Clock = "clock/read" // see clock.Clock.ServeCall
	// Backdated asks for the ranges of dates that may have been issued too early.
	Backdated = "clock/backdated" // → JSON of []clock.Period

	// Reading tells a member that statements are reading a stream, so that a trim only hides entries instead of
	// deleting them.
	Reading = "engine/reading" // stream → 1
	// FirstAt asks where a replica began at a recent time of day, in µs since 1970; 0 if the node cannot tell.
	FirstAt = "engine/first-at" // stream, time → entry
	// Expired asks below which entry retention has trimmed a stream; 0 if the member has heard of no such trim
	// since its start.
	Expired = "engine/expired" // stream, and optionally such an entry that the caller knows → entry
	// LeadAt asks how far the entries of a replica may have been dated ahead at a recent time of day.
	LeadAt = "engine/lead-at" // stream, time → µs, at least 1

	// Space asks for the space on a node's disk.
	Space = "engine/space" // → free, total, reserve, and one byte: a node.Room
	// Sizes asks how many bytes some replicas take on the disk.
	Sizes = "engine/sizes" // [stream] → [bytes]
	// Synced asks whether a node's disk has synced recently.
	Synced = "engine/synced" // → one byte: 1 if it has, else 0
	// Step asks how long a sync and a round trip take on a node, which may test its disk first.
	Step = "engine/step" // → nanoseconds
	// Commits asks for the commits of some streams. The answer leaves out those without a replica on the node.
	Commits = "engine/commits" // [stream] → [stream, commit]
	// Damage asks why a replica is quarantined.
	Damage = "engine/damage" // stream → text
	// ClaimTerm asks a node for the term of one of its claims; 0 unless that claim serves.
	ClaimTerm = "engine/token" // stream, nonce → term
	// ClaimSince asks when a claim began to serve, in µs since 1970; 0 unless it serves.
	ClaimSince = "engine/since" // stream, nonce → time
	// ClaimLatency asks how long the recent appends of a claim have taken; 0 unless it serves and has appended.
	ClaimLatency = "engine/latency" // stream, nonce → median, 99th percentile, both in nanoseconds
	// Reigns asks a member for its list of a stream's reigns.
	Reigns = "engine/reigns" // JSON → JSON
	// Losses asks a node why its sessions have lost their claims of a stream.
	Losses = "engine/losses" // JSON → JSON
	// RestartWait asks a member how much longer it waits for a lease only because it has restarted.
	RestartWait = "engine/restart-wait" // stream → nanoseconds
	// Standbys asks a member for the claims that wait for a stream.
	Standbys = "engine/standbys" // JSON → JSON
	// StateVersion asks for the version of a replica's state. The node answers once that differs from known, or
	// with 0 after a second.
	StateVersion = "engine/version" // stream, known → version

	// Scrubbed asks for the results of a node's scrub.
	Scrubbed = "engine/scrubbed" // [stream] → [to, at, damaged, repaired]
	// Verified asks whether a member has verified its replica during a change of members.
	Verified = "engine/vouch" // stream, change → 0 if not, 1 if it has read all entries, 2 if it has copied them
	// Verify is like Verified, but also makes the member read its replica if it has not.
	Verify = "engine/verify"

	// Append sends a change of the catalog to the node that writes the system stream.
	Append = "catalog/append" // the change, encoded as in an entry →
	// Relay is like Append, for a node that may be able to reach the writer.
	Relay = "catalog/relay"
	// Announce sends a node's addresses and version.
	Announce = "catalog/announce" // the node, encoded as in an entry →
	// System asks which nodes hold the system stream.
	System = "catalog/system" // → its configuration, its recovery and all nodes, encoded as in an entry
	// ReachedOn makes the node ask a third one for Reached.
	ReachedOn = "catalog/reached-on" // node, version →
	// Reached is answered once the node's snapshot of the catalog has a version.
	Reached = "catalog/reached" // the version, as a uvarint →
	// Unchanged asks a member of an independent log to confirm that it knows of no change to that log which the
	// caller lacks.
	Unchanged = "catalog/unchanged" // the lineage and version of the caller's catalog, stream, configuration[, access] → 1 if so, else 0
	// Informed is like Reached, but a node that has not caught up since its start says no.
	Informed = "catalog/informed" // lineage, version → 1 if the node's catalog has that version, else 0
	// Saved asks for the version of the catalog that a node has on disk.
	Saved = "catalog/saved" // → the version, as a uvarint
	// Fetch asks for a part of that catalog.
	Fetch = "catalog/fetch" // see catalog.serveFetch
	// Copies asks a node for the copies of streams that it has set aside.
	Copies = "catalog/copies" // JSON → JSON
	// Discard deletes such a copy.
	Discard = "catalog/discard" // JSON →

	// Keys asks a member for the next part of a look-up by key.
	Keys = "keys/read" // see keys/member.go
	// KeysOrIDs is Keys for an archived stream. The member returns only the ids of evicted entries.
	KeysOrIDs = "keys/ids" // see keys/member.go
	// KeySegment asks for the segment of the key index that covers entry. Unless after is 0, the segment must
	// begin after the entry after.
	KeySegment = "keys/segment" // stream, entry, after → the name of its file
	// KeyFile asks for a piece of such a file.
	KeyFile = "keys/file" // offset, and the name → bytes
	// IndexSegment is KeySegment for any index.
	IndexSegment = "index/segment" // stream, entry, after, fingerprint → the name of its file
	// IndexLookUp asks a member for the next candidates of a filter.
	IndexLookUp = "index/read" // see keys/filter_member.go
	// IndexProgress asks a node how far it has built its indexes.
	IndexProgress = "index/progress" // → JSON
	// KeyProgress is like IndexProgress, for one further key: a unique key that a stream has besides its main key.
	KeyProgress = "keys/progress" // JSON → JSON
	// ArchiveProbe asks a node to read and write at a location of the archive.
	ArchiveProbe = "archive/probe" // JSON → JSON
	// ArchiveVerify asks a node to read an object back, and to compare it with its replica.
	ArchiveVerify = "archive/verify" // JSON → JSON
	// ArchiveVerifying asks whether a call of ArchiveVerify has advanced since the last such question.
	ArchiveVerifying = "archive/verifying" // JSON → JSON
	// ArchiveLacks asks a node for the run of entries, around a given entry, that its replica of a stream cannot
	// return.
	ArchiveLacks = "archive/lacks" // JSON → JSON
	// ArchiveOwned asks a node what it knows of the cluster's right to a location.
	ArchiveOwned = "archive/owned" // JSON → JSON
	// ArchiveAcquired tells a node that the cluster has created or adopted a location.
	ArchiveAcquired = "archive/acquired" // JSON → JSON
	// Purge asks a node to purge its files, or how far it is.
	Purge = "purge" // JSON → JSON
	// Health asks a node about its own state.
	Health = "health" // JSON → JSON
	// Metrics asks for a node's recent samples.
	Metrics = "metrics" // → JSON
	// Sessions lists or signals a node's sessions.
	Sessions = "sessions" // JSON → JSON
	// Usage asks what roles and statements have used of a node.
	Usage = "usage" // JSON → JSON
)

const (
	// MaxStreams is how many streams a request of Sizes or Commits may name.
	MaxStreams = 8192
	// MaxChange limits a change of the catalog, in bytes. A GRANT on 100,000 streams has less than 1 MiB.
	MaxChange = 8 << 20
)

// requests has the sizes that a request of each method may have. Mux refuses requests of any other size.
var requests = map[string]sizes{
	Bounds: words(3, 3), Within: words(3, 3), Wall: anySize, Clock: anySize, Backdated: anySize,

	Reading: words(1, 1), FirstAt: words(2, 2), Expired: words(1, 2), LeadAt: words(2, 2),

	Space: anySize, Sizes: words(0, MaxStreams), Synced: anySize, Commits: words(0, MaxStreams), Damage: words(1, 1),
	ClaimLatency: words(2, 2), Reigns: anySize, Losses: anySize,
	ClaimTerm: words(2, 2), ClaimSince: words(2, 2), StateVersion: words(2, 2), Standbys: anySize, RestartWait: words(1, 1),
	Step: anySize,

	Scrubbed: {max: anySize.max, unit: wordSize}, Verified: words(2, 2), Verify: words(2, 2),

	Append: changeSize, Relay: changeSize, Announce: changeSize, Reached: changeSize, ReachedOn: words(2, 2),
	System: anySize, Saved: anySize, Fetch: anySize, Copies: anySize, Discard: anySize,
	Unchanged: words(4, 5), Informed: words(2, 2),

	KeySegment: words(3, 3), KeyFile: {min: wordSize, max: 1 << 10, unit: 1},
	IndexSegment: words(4, 4), IndexLookUp: anySize, IndexProgress: anySize, KeyProgress: anySize, Purge: anySize,
	ArchiveProbe: anySize, ArchiveVerify: anySize, ArchiveVerifying: anySize, ArchiveLacks: anySize,
	ArchiveOwned: anySize, ArchiveAcquired: anySize,
	Keys: anySize, KeysOrIDs: anySize, Health: anySize, Metrics: anySize, Sessions: anySize, Usage: anySize,
}

// sizes are the multiples of unit from min to max, in bytes.
type sizes struct{ min, max, unit int }

var (
	anySize    = sizes{max: math.MaxInt, unit: 1}
	changeSize = sizes{max: MaxChange, unit: 1}
)

func words(least, most int) sizes { return sizes{least * wordSize, most * wordSize, wordSize} }

func (s sizes) has(n int) bool { return s.min <= n && n <= s.max && n%s.unit == 0 }
