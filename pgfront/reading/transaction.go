package reading

import "github.com/walle-log/walle/pgfront/settings"

// Transaction is what the reads of one transaction share. The zero value has read nothing.
type Transaction struct {
	// DoubtsNames means that a statement has found its streams in a catalog that the node could not confirm.
	DoubtsNames bool
	// SeesNothing means that the transaction uses the snapshot of a new replication slot, in which all streams are
	// empty.
	SeesNothing bool

	pins *Pins
}

// Pins returns nil unless the transaction has read at REPEATABLE READ or above.
func (t *Transaction) Pins() *Pins { return t.pins }

// Unpin ends the transaction's snapshot, and releases its memory.
func (t *Transaction) Unpin() {
	if t.pins != nil {
		t.pins.charge.Release()
		t.pins = nil
	}
}

// keptPins returns the pins of the transaction, or nil if each statement has its own.
func (rd *Reader) keptPins() *Pins {
	level := rd.Settings.Isolation()
	if (level != settings.RepeatableRead && level != settings.Serializable) || rd.Settings.ReadsAside() {
		return nil // a copy that is set aside never changes
	}
	if rd.Transaction.pins == nil {
		rd.Transaction.pins = rd.newPins()
	}
	return rd.Transaction.pins
}
