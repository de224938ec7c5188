package scenarios

import (
	"os/exec"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestTypeScript_Slow runs the checks of what only the TypeScript package has. Each starts a test node of its own.
func TestTypeScript_Slow(t *testing.T) {
	longtest.Slow(t)
	dir := packages(t)
	t.Parallel()
	for name, args := range map[string][]string{
		"values":    {"dist/values.js", longtest.Or("sample", "all")},
		"verbs":     {"dist/verbs.js"},
		"followers": {"dist/followers.js", longtest.Or("30", "1000")},
		"tls":       {"dist/tls.js", t.TempDir()},
		"bundlers":  {"--conditions=module", "dist/bundlers.js"},
		"jest":      {"jest/node_modules/.bin/jest", "--cacheDirectory", t.TempDir(), "--config", "jest/package.json"},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("node", args...)
			cmd.Dir = dir
			(&scene{T: t}).launch(cmd).exits(0)
		})
	}
}
