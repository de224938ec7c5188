package console

import (
	"fmt"
	"strings"
	"text/template/parse"
	"unicode"
	"unicode/utf8"
)

// html/template keeps users' text from becoming markup. This file keeps such text from hiding characters or reordering
// the text around it. Names reach a page by many routes, including the node's messages, so every string that a
// template prints is escaped by default. The template functions "lines" and "exact" are the exceptions.

// verbatim is a text that a template prints without escaping its control characters.
type verbatim string

// printable escapes bytes that are not UTF-8, and control characters other than line breaks and tabs.
func printable(text string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '\n' || r == '\t':
			out.WriteRune(r)
		case size == 1 && (r == utf8.RuneError || unicode.IsControl(r)):
			fmt.Fprintf(&out, `\x%02x`, text[0])
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
		text = text[size:]
	}
	return out.String()
}

var lineBreaks = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// visible makes a string one printable line. It returns other values as they are.
func visible(value any) any {
	if p, ok := value.(*string); ok && p != nil {
		value = *p
	}
	if text, ok := value.(string); ok {
		return lineBreaks.Replace(printable(text))
	}
	return value
}

// makeVisible changes each {{x}} below a node of a template into {{x | visible}}.
func makeVisible(node parse.Node) {
	switch n := node.(type) {
	case *parse.ActionNode:
		if len(n.Pipe.Decl) == 0 {
			call := &parse.CommandNode{NodeType: parse.NodeCommand, Args: []parse.Node{parse.NewIdentifier("visible")}}
			n.Pipe.Cmds = append(n.Pipe.Cmds, call)
		}
	case *parse.IfNode:
		makeVisible(&n.BranchNode)
	case *parse.RangeNode:
		makeVisible(&n.BranchNode)
	case *parse.WithNode:
		makeVisible(&n.BranchNode)
	case *parse.BranchNode:
		makeVisible(n.List)
		if n.ElseList != nil {
			makeVisible(n.ElseList)
		}
	case *parse.ListNode:
		for _, child := range n.Nodes {
			makeVisible(child)
		}
	}
}
