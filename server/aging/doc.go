// Package aging tests that a quiet cluster does not grow with its age. Three nodes with real stores, catalogs,
// retention, sequencers and indexes of keys run in simulated time: for nine days, or with LONG_TESTS=1 for a year.
// The ids of streams begin just below the point where OIDs wrap around.
//
// The node that is measured makes all 144 checkpoints of a day, but a second apart instead of ten minutes. To test it,
// and print the figures of each period: go test -v -run . ./server/aging
package aging
