package catalog

import "context"

// Switch changes an option that is on or off. The zero value keeps it. The numbers are part of the format.
type Switch uint8

const (
	Off Switch = iota + 1
	On
)

// SwitchTo returns the change that sets an option.
func SwitchTo(on bool) Switch {
	if on {
		return On
	}
	return Off
}

func (s Switch) apply(on bool) bool { return s == On || on && s != Off }

// checkMetrics returns an error if the cluster cannot store the option metrics yet.
func (c *Catalog) checkMetrics(ctx context.Context, on bool) error {
	if !on {
		return nil
	}
	return c.requires(ctx, Version6, "The option metrics")
}

func (e *encoder) option(s Switch) {
	if e.as >= Version6 {
		e.uvarint(uint64(s))
	}
}

func (d *decoder) option() Switch {
	if d.as < Version6 {
		return 0
	}
	return Switch(d.uvarint())
}
