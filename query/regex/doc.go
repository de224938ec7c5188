// Package regex matches PostgreSQL's regular expressions, without back references and lookaround. It takes time linear
// in the text, and can be interrupted.
//
//	source ──parse.go──▶ tree.go ──automaton.go──▶ places ──cache.go──▶ states, made when a text first needs them
//
// A search (search.go) finds the match that starts first, and takes its longest end, or its shortest if the pattern
// prefers that. Only then does it divide the match among the groups, from the outside in and from left to right
// (groups.go). So (WARN|WARNING).* captures the longer word.
//
// Go's regexp is not used, since it takes the first alternative that fits, knows only ASCII at the edges of words,
// and cannot be interrupted.
//
// Places are the nodes of an NFA, and states are those of the DFA that is built from it lazily.
//
// To test it: go test ./query/regex
package regex
