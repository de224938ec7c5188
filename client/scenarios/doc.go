// Package scenarios tests that the clients for Go, Python and TypeScript behave alike, and runs their READMEs and
// the examples orders, ledger and java. Most tests need the installed packages, in the directory $WALLE_PACKAGES:
//
//	.ci/run packages scenarios
//
// Each client has an adapter, a program that calls one verb on a stream with the columns (k text, n bigint):
//
//	arguments                           input            output
//	URL publish S                       K N [FLAG …]     published ID
//	URL lead S LEASE_MS                 K N              leading TAIL TERM, appended ID, deposed
//	URL follow S [ENTRY TERM STREAM]                     entry ID K N TERM STREAM
//	URL key S N                                          the same, for the key N
//	URL crowd S COUNT TERM VERSION                       resumed
//	URL observe S                                        leader TERM, nobody
//	URL consume C                                        entry ID, finished K, interrupted K
//	URL queue C                         CONTROL [ID]     changed COUNT
//	URL work C [LIMIT_MS]                                job K ATTEMPT ID, finished K, interrupted K
//
// A FLAG is idempotent, or the version that the row must get. A worker has four handlers and a grace of two
// seconds. A job takes N milliseconds, unless its K is fail, park, postpone or crash. So does an entry of consume,
// whose lease is 3 s. A CONTROL is pause, resume, cancel or retry. A crowd follows each key N up to COUNT from
// entry N. It has resumed when all have VERSION, and ends with the next. If SECOND_FOLLOWER is an entry's id, a
// silent follower from there runs in the same client as follow or key. An error is printed as "error KIND", and
// the orderly end after SIGTERM as "stopped".
//
// To test it: .ci/run packages scenarios
package scenarios
