package mover

// Copied reports whether m would let the old members of a configuration leave.
var Copied = (*Mover).copied
