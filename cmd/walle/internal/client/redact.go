package client

import (
	"regexp"
	"strconv"
	"strings"
)

// Mask stands for a password in a message.
const Mask = "xxxxx"

// passwords are patterns that match a password, with the text before and after it. They do not need a valid address,
// and err on the side of matching too much, because a mistyped address contains a password too.
var passwords = []*regexp.Regexp{
	regexp.MustCompile(`(?s)^(?:.*?://[^:/]*|[^:/]*)(:)([^/].*|/[^/].*)(@)`),
	regexp.MustCompile(`(?si)[?&]\w*(password=)([^&]+)()`),
	regexp.MustCompile(`(?si)(?:^|[^?&\w])\w*(password\s*=\s*)('(?:\\.|[^'\\])*'?|(?:\\.|\S)+)()`),
}

// Redact masks any password from the command-line arguments that occurs in a message.
func Redact(message string, args []string) string {
	for _, arg := range args {
		for _, pattern := range passwords {
			for _, match := range pattern.FindAllStringSubmatch(arg, -1) {
				before, password, after := match[1], match[2], match[3]
				quoted := strconv.Quote(password)
				for _, form := range []string{password, quoted[1 : len(quoted)-1]} {
					message = strings.ReplaceAll(message, before+form+after, before+Mask+after)
				}
			}
		}
	}
	return message
}

// IsURL reports whether an argument is the URL of a cluster.
func IsURL(arg string) bool {
	return strings.HasPrefix(arg, "postgres://") || strings.HasPrefix(arg, "postgresql://")
}
