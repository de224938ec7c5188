package fileid

import (
	"os"
	"strings"
)

// Boot identifies the running kernel, and is the same in all its containers. It is "" except on Linux.
func Boot() string { return readLine("/proc/sys/kernel/random/boot_id") }

// readLine returns "" if the file cannot be read.
func readLine(path string) string {
	text, _ := os.ReadFile(path)
	return strings.TrimSpace(string(text))
}
