// Package fanout tells the followers of a stream which new entries have their keys.
//
// If each follower read and filtered every entry, an append would cost as much as there are followers. So a node has
// one reader for each stream that is followed by key. The reader decodes each key once, and wakes only the followers
// of that key:
//
//	                  ┌─► Subscription {a}      ids 7, 12
//	log ──► reader ───┼─► Subscription {b, c}   id 9
//	                  └─► Subscription {d}      asleep
//
// A subscription yields only ids. Its follower reads those entries as any others are read, so a subscription shares
// neither memory nor errors. The rules:
//
//	F1  A subscription covers the entries from First on, without a gap. Its follower reads the earlier ones by itself.
//	F2  A subscription's position is the reader's, so a trim does not overtake the follower of a quiet key.
//	F3  The reader never waits for a follower. It ends a subscription whose queue is full.
//	F4  A reader that fails ends all its subscriptions. The follower of an ended subscription reads on by itself, meets
//	    the error if it persists, and may subscribe again.
//
// Start at Hub.Subscribe. keys/follow.go is the follower's side.
//
// To test it: go test ./keys/...
package fanout
