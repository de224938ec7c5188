package login

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// parseOptions reads the startup parameter "options". Its value is a list of -c name=value and --name=value, separated
// by spaces. A backslash escapes a space.
func parseOptions(text string) ([]Setting, error) {
	var list []Setting
	words := splitWords(text)
	for i := 0; i < len(words); i++ {
		word := words[i]
		switch {
		case word == "-c" && i+1 < len(words):
			i++
			word = words[i]
		case strings.HasPrefix(word, "-c"):
			word = word[2:]
		case strings.HasPrefix(word, "--"):
			word = word[2:]
		default:
			return nil, pgerror.Newf(pgerrcode.SyntaxError,
				"invalid command-line argument for server process: %s", word)
		}
		name, value, ok := strings.Cut(word, "=")
		if !ok {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "-c %s requires a value", name)
		}
		list = append(list, Setting{strings.ToLower(strings.ReplaceAll(name, "-", "_")), value})
	}
	return list, nil
}

func splitWords(text string) []string {
	var words []string
	var word strings.Builder
	inWord := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == ' ' || c == '\t' || c == '\n':
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			inWord = false
			continue
		case c == '\\' && i+1 < len(text):
			i++
		}
		word.WriteByte(text[i])
		inWord = true
	}
	if inWord {
		words = append(words, word.String())
	}
	return words
}
