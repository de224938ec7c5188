// Package statelog has the framing of the entries that the Go client's Replicate writes. The client writes and
// reads them, and SQL, the commands and the console show them. It is a stored format: see
// docs/internals/replicate.md.
//
//	f8 DATA                    a command
//	f9 DATA, fa DATA, fb DATA  the first, a middle and the last part of a large command
//	fc ID DATA                 a part of a snapshot
//	fc 0                       an anchor
//	fc 0 FIELDS                the mark of a checkpoint
//	fd FIELDS                  the mark of a snapshot
//	fe, ff                     the opening of an import
//	ff 01 NAMES                the enabled names, with spaces between them
//	ff 02 NAME 00 ENTRY        an entry f8 or f9 of a command with a name
//	ff 03 NAMES 00 ENTRY       a mark, in a log that has enabled names
//
// A mark is the entry that completes a snapshot or a checkpoint. An anchor changes no state, and only gives a
// snapshot a position in the log. In the table, 0 stands for an ID of eight zero bytes.
//
// The bytes f8 to ff never occur in UTF-8, so text that another program has written is noticed.
//
// The client of release 0.11 does not know names, and must stop at the first entry that involves them. Among the entries
// that begin with f8 to ff, that client rejects only those in which more bytes follow ff. So every entry with names has
// that form.
//
// To test it: go test ./internal/statelog
package statelog

import (
	"bytes"
	"slices"
	"strings"
)

// The beginnings of entries.
const (
	wholeHeader           = "\xf8"
	firstHeader           = "\xf9"
	middleHeader          = "\xfa"
	lastHeader            = "\xfb"
	SnapshotHeader        = "\xfc"
	AnchorHeader          = SnapshotHeader + "\x00\x00\x00\x00\x00\x00\x00\x00"
	SnapshotEndHeader     = "\xfd"
	ImportHeader          = "\xfe"
	ImportReferenceHeader = "\xff"
	NamesHeader           = "\xff\x01"
	NamedHeader           = "\xff\x02"
	NamedMarkHeader       = "\xff\x03"
)

const (
	// PartBytes is the size of the parts of large commands and of snapshots.
	PartBytes = 256 << 10
	// MaxNameBytes limits one name, and MaxNamesBytes all names of a log with their spaces.
	MaxNameBytes, MaxNamesBytes = 64, 4 << 10
	// MaxHeaderBytes is how many bytes from the beginning of an entry are enough to compute its Label.
	MaxHeaderBytes = MaxNamesBytes + 32
)

// Kind is what an entry is.
type Kind uint8

// The kinds of entries. The parts of a command follow each other directly.
const (
	Foreign Kind = iota // an entry that is not in this format
	Command
	FirstPart
	MiddlePart
	LastPart
	SnapshotPart
	Anchor
	SnapshotEnd
	Checkpoint
	Import
	Enabling
)

var labels = [...]string{
	Foreign: "foreign", Command: "command", FirstPart: "first part", MiddlePart: "middle part", LastPart: "last part",
	SnapshotPart: "snapshot part", Anchor: "anchor", SnapshotEnd: "snapshot end", Checkpoint: "checkpoint", Import: "import",
	Enabling: "names",
}

// String is the word for the kind that users see.
func (k Kind) String() string { return labels[k] }

// IsMark reports whether the entry completes a snapshot or a checkpoint.
func (k Kind) IsMark() bool { return k == SnapshotEnd || k == Checkpoint }

// HasCommand reports whether the entry's body is a command, or a part of one.
func (k Kind) HasCommand() bool { return Command <= k && k <= LastPart }

// Entry is a parsed entry.
type Entry struct {
	Kind  Kind
	Name  string   // the name of a Command or a FirstPart; empty if the command has none
	Names []string // the enabled names, in an Enabling or a mark
	Body  []byte   // the DATA of a command, or the FIELDS of a mark; it is a part of the parsed bytes
}

// Parse parses an entry. For data in any other format it returns the zero Entry, whose Kind is Foreign.
func Parse(data []byte) Entry {
	if len(data) < 2 || data[0] != NamesHeader[0] {
		return parsePlain(data)
	}
	text, rest, _ := bytes.Cut(data[2:], []byte{0})
	if len(text) > MaxNamesBytes {
		return Entry{}
	}
	e := parsePlain(rest)
	switch header := string(data[:2]); {
	case header == NamedHeader && (e.Kind == Command || e.Kind == FirstPart):
		if e.Name = string(text); IsName(e.Name) {
			return e
		}
		return Entry{}
	case header == NamesHeader && len(text) == len(data)-2:
		e.Kind = Enabling
	case header != NamedMarkHeader || !e.Kind.IsMark():
		return Entry{}
	}
	e.Names = strings.Split(string(text), " ")
	if slices.ContainsFunc(e.Names, func(name string) bool { return !IsName(name) }) {
		return Entry{}
	}
	return e
}

// parsePlain parses an entry that has no names.
func parsePlain(data []byte) Entry {
	if len(data) == 0 {
		return Entry{}
	}
	switch body := data[1:]; data[0] {
	case wholeHeader[0]:
		return Entry{Kind: Command, Body: body}
	case firstHeader[0]:
		return Entry{Kind: FirstPart, Body: body}
	case middleHeader[0]:
		return Entry{Kind: MiddlePart, Body: body}
	case lastHeader[0]:
		return Entry{Kind: LastPart, Body: body}
	case SnapshotEndHeader[0]:
		return Entry{Kind: SnapshotEnd, Body: body}
	case SnapshotHeader[0]:
		switch fields, anchored := bytes.CutPrefix(data, []byte(AnchorHeader)); {
		case !anchored:
			return Entry{Kind: SnapshotPart}
		case len(fields) > 0:
			return Entry{Kind: Checkpoint, Body: fields}
		}
		return Entry{Kind: Anchor}
	case ImportHeader[0], ImportReferenceHeader[0]:
		if len(body) == 0 { // followed by a body, the same bytes are the start of a JPEG or of UTF-16 text
			return Entry{Kind: Import}
		}
	}
	return Entry{}
}

// NameRule says what IsName accepts.
const NameRule = "a name has 1 to 64 ASCII letters, digits and characters of _ - . : /"

// IsName reports whether a command may have this name.
func IsName(name string) bool {
	for _, c := range []byte(name) {
		isLetter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !isLetter && (c < '0' || c > '9') && strings.IndexByte("_-.:/", c) < 0 {
			return false
		}
	}
	return name != "" && len(name) <= MaxNameBytes
}

// Frame returns the entries of a command, whose name may be empty. They do not share memory with the command.
func Frame(name string, command []byte) [][]byte {
	entry := func(header string, data []byte) []byte {
		return append(append(make([]byte, 0, len(header)+len(data)), header...), data...)
	}
	prefix := ""
	if name != "" {
		prefix = NamedHeader + name + "\x00"
	}
	if len(command) <= PartBytes {
		return [][]byte{entry(prefix+wholeHeader, command)}
	}
	var entries [][]byte
	for header := prefix + firstHeader; len(command) > PartBytes; header = middleHeader {
		entries, command = append(entries, entry(header, command[:PartBytes])), command[PartBytes:]
	}
	return append(entries, entry(lastHeader, command))
}

// Enable returns the entry that enables the given names. There must be at least one name.
func Enable(names []string) []byte { return []byte(NamesHeader + strings.Join(names, " ")) }

// IsPlainMark reports whether data is a mark that has no names.
func IsPlainMark(data []byte) bool { return parsePlain(data).Kind.IsMark() }

// WithNames returns a mark that repeats the enabled names, if there are any. A trim keeps the last mark, and
// therefore also keeps the names.
func WithNames(mark []byte, names []string) []byte {
	if len(names) == 0 {
		return mark
	}
	return append([]byte(NamedMarkHeader+strings.Join(names, " ")+"\x00"), mark...)
}
