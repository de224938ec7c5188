//go:build race

package borrowed

// Checked is true if memory is overwritten when its loan ends.
const Checked = true
