package history

import "slices"

// complaints lists the violations in a record, without duplicates.
type complaints []string

func (c *complaints) add(text string) {
	if !slices.Contains(*c, text) {
		*c = append(*c, text)
	}
}
