package catalog

import "context"

// checkShared returns an error if a new stream cannot have the writers that req asks for.
func (c *Catalog) checkShared(ctx context.Context, req CreateRequest) error {
	_, keyed := req.Schema.KeyIndex()
	if _, versioned := req.Schema.VersionIndex(); versioned != (req.Shared && keyed) {
		return Invalid("A stream has a version column exactly if it is shared and has a key.", "")
	}
	if !req.Shared {
		return nil
	}
	return c.requires(ctx, Version6, "The option writers = 'any'")
}

func (e *encoder) shared(shared bool) {
	if e.as >= Version6 {
		e.bool(shared)
	}
}

func (d *decoder) shared() bool { return d.as >= Version6 && d.byte() == 1 }
