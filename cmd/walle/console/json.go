package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
)

// token is a piece of JSON, as it is stored: numbers are not rounded, and keys keep their order.
type token struct {
	Class string // for CSS: "key", "string", "number", "word", or "" for punctuation
	Text  string
}

func (t token) opens() bool  { return t.Text == "{" || t.Text == "[" }
func (t token) closes() bool { return t.Text == "}" || t.Text == "]" }
func (t token) comma() bool  { return t.Text == ", " }

// isDocument reports whether data is a JSON object or array. If cut is set, data only has to be the beginning of one.
func isDocument(data []byte, cut bool) bool {
	if data = bytes.TrimSpace(data); len(data) == 0 || data[0] != '{' && data[0] != '[' {
		return false
	}
	if !cut {
		return json.Valid(data)
	}
	return errors.Is(json.NewDecoder(bytes.NewReader(data)).Decode(new(json.RawMessage)), io.ErrUnexpectedEOF)
}

// jsonToken matches one token of JSON. It also matches a string whose closing quote was cut off.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.?)*"?|[{}\[\],:]|[^\s{}\[\],:"]+`)

// tokensOf splits a document, and drops its white space.
func tokensOf(document []byte) (tokens []token) {
	for _, text := range jsonToken.FindAllString(string(document), -1) {
		t := token{Text: text}
		switch text[0] {
		case '{', '}', '[', ']':
		case ':':
			tokens[len(tokens)-1].Class = "key"
			t.Text = ": "
		case ',':
			t.Text = ", "
		case '"':
			t.Class = "string"
		case 't', 'f', 'n':
			t.Class = "word"
		default:
			t.Class = "number"
		}
		tokens = append(tokens, t)
	}
	return tokens
}

// member is a member of an object or an element of an array. If it has members itself, it can be folded.
type member struct {
	Head    []token // the member's key, and its value or the opening bracket
	Members []member
	Tail    []token // the closing bracket, and a comma
}

// maxDepth limits the indentation. What is nested more deeply stays on one line.
const maxDepth = 16

// membersOf reads members up to the closing bracket of their parent. rest begins with that bracket.
func membersOf(tokens []token, depth int) (members []member, rest []token) {
	for len(tokens) > 0 && !tokens[0].closes() {
		var m member
		m, tokens = nextMember(tokens, depth)
		members = append(members, m)
	}
	return members, tokens
}

func nextMember(tokens []token, depth int) (m member, rest []token) {
	line := &m.Head
	for open := 0; len(tokens) > 0 && (open > 0 || !tokens[0].closes()); {
		t := tokens[0]
		*line, tokens = append(*line, t), tokens[1:]
		switch {
		case t.comma() && open == 0:
			return m, tokens
		case t.closes():
			open--
		case t.opens():
			open++
			if depth < maxDepth && len(tokens) > 0 && !tokens[0].closes() {
				m.Members, tokens = membersOf(tokens, depth+1)
				line = &m.Tail
			}
		}
	}
	return m, tokens
}
