package checks

import (
	"regexp"
	"strings"
	"testing"
)

// TestUnitsNeedNoOtherPackage fails if a systemd unit runs a program that a minimal system may lack, such as /bin/kill.
func TestUnitsNeedNoOtherPackage(t *testing.T) {
	command := regexp.MustCompile(`(?m)^Exec\w+=[-+!@:]*(\S+)`)
	commands := 0
	textFiles(t, func(name, text string) {
		if !strings.HasSuffix(name, ".service") {
			return
		}
		for _, match := range command.FindAllStringSubmatch(text, -1) {
			commands++
			if program := match[1]; program != "/usr/bin/walle" && program != "/bin/sh" {
				t.Errorf("%s runs %s, on which the package does not depend", name, program)
			}
		}
	})
	if commands == 0 {
		t.Fatal("there are no units")
	}
}
