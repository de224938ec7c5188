package logical

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Command is one of the types below.
type Command interface{ Tag() string }

// IdentifySystem is IDENTIFY_SYSTEM.
type IdentifySystem struct{}

// CreateSlot is CREATE_REPLICATION_SLOT. Its options TWO_PHASE and FAILOVER change nothing: there are no prepared
// transactions, and every slot survives its node.
type CreateSlot struct {
	Slot, Plugin string
	Temporary    bool
	UseSnapshot  bool // the transaction uses the slot's snapshot
}

// AlterSlot is ALTER_REPLICATION_SLOT. Its only options are TWO_PHASE and FAILOVER, which change nothing.
type AlterSlot struct{ Slot string }

// DropSlot is DROP_REPLICATION_SLOT.
type DropSlot struct {
	Slot string
	Wait bool // wait until the slot is no longer active
}

// Start is START_REPLICATION.
type Start struct {
	Slot    string
	From    LSN
	Options []Option // the options for the plugin
}

// Option is a name and a value. The value is "" if none was given.
type Option struct{ Name, Value string }

func (IdentifySystem) Tag() string { return "IDENTIFY_SYSTEM" }
func (CreateSlot) Tag() string     { return "CREATE_REPLICATION_SLOT" }
func (AlterSlot) Tag() string      { return "ALTER_REPLICATION_SLOT" }
func (DropSlot) Tag() string       { return "DROP_REPLICATION_SLOT" }
func (Start) Tag() string          { return "START_REPLICATION" }

// ErrPhysical returns the error for any command of physical replication.
func ErrPhysical() *pgerror.Error {
	return pgerror.Unsupported("physical replication").
		WithHint("Use logical replication: CREATE SUBSCRIPTION, or pg_recvlogical. For a backup, use walle backup.")
}

// errExport refuses to export a snapshot. The client would copy the table, and then get the same rows again from its
// slot.
func errExport() *pgerror.Error {
	return pgerror.Unsupported("exporting a snapshot").
		WithDetail("A new slot sends all entries that its stream keeps, so a copy of the table would double them.").
		WithHint("Create the slot with NOEXPORT_SNAPSHOT, and do not copy the table.")
}

// Parse parses a replication command. It returns nil and no error if the text is not such a command, in which case it
// may be SQL.
func Parse(text string) (Command, error) {
	p := &parser{rest: text}
	p.advance()
	if p.next.kind != word {
		return nil, nil
	}
	var cmd Command
	switch {
	case p.maybe("identify_system"):
		cmd = IdentifySystem{}
	case p.maybe("create_replication_slot"):
		cmd = p.createSlot()
	case p.maybe("alter_replication_slot"):
		cmd = p.alterSlot()
	case p.maybe("drop_replication_slot"):
		cmd = DropSlot{Slot: p.name(), Wait: p.maybe("wait")}
	case p.maybe("start_replication"):
		cmd = p.start()
	case slices.ContainsFunc([]string{"base_backup", "timeline_history", "read_replication_slot", "upload_manifest"},
		p.maybe):
		return nil, ErrPhysical()
	default:
		return nil, nil
	}
	p.maybe(";")
	if p.next.kind != end {
		p.unexpected()
	}
	if p.err != nil {
		return nil, p.err
	}
	return cmd, nil
}

func (p *parser) createSlot() CreateSlot {
	c := CreateSlot{Slot: p.name(), Temporary: p.maybe("temporary")}
	if p.maybe("physical") {
		p.fail(ErrPhysical())
	}
	p.expect("logical")
	c.Plugin = p.name()
	for _, o := range p.options() {
		if o.Name != "snapshot" {
			p.slotOption(o)
			continue
		}
		c.UseSnapshot = o.Value == "use"
		if o.Value == "export" {
			p.fail(errExport())
		} else if o.Value != "use" && o.Value != "nothing" {
			p.fail(errValue(o).WithHint("The values are use and nothing."))
		}
	}
	for { // parse the options in the syntax that PostgreSQL used before version 15
		switch {
		case p.maybe("use_snapshot"):
			c.UseSnapshot = true
		case p.maybe("export_snapshot"):
			p.fail(errExport())
		case p.maybe("noexport_snapshot"), p.maybe("two_phase"):
		default:
			return c
		}
	}
}

func (p *parser) alterSlot() AlterSlot {
	c := AlterSlot{Slot: p.name()}
	for _, o := range p.options() {
		p.slotOption(o)
	}
	return c
}

func (p *parser) slotOption(o Option) {
	if o.Name != "two_phase" && o.Name != "failover" {
		p.fail(pgerror.Newf(pgerrcode.SyntaxError, "unrecognized option \"%s\"", o.Name).
			WithHint("A slot has the options TWO_PHASE, FAILOVER and, when it is created, SNAPSHOT."))
	}
	_, err := o.flag()
	p.fail(err)
}

func (p *parser) start() (c Start) {
	named := p.maybe("slot")
	if named {
		c.Slot = p.name()
	}
	if !named || !p.maybe("logical") {
		p.fail(ErrPhysical())
	}
	c.From = p.lsn()
	c.Options = p.options()
	return c
}

// options reads (name [value], …), if that comes next.
func (p *parser) options() (list []Option) {
	if !p.maybe("(") {
		return nil
	}
	for more := true; more; more = p.maybe(",") {
		o := Option{Name: p.name()}
		if k := p.next.kind; k == word || k == literal {
			o.Value = p.advance().text
		}
		list = append(list, o)
	}
	p.expect(")")
	return list
}

func (p *parser) lsn() LSN {
	high, low, _ := strings.Cut(p.next.text, "/")
	h, errHigh := strconv.ParseUint(high, 16, 32)
	l, errLow := strconv.ParseUint(low, 16, 32)
	if p.next.kind != word || errHigh != nil || errLow != nil {
		p.unexpected()
	}
	p.advance()
	return LSN(h<<32 | l)
}
