package scenarios

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

var (
	// tutorialBlock matches a transcript, or code that the text before it saves "as" a file or adds "to" one.
	tutorialBlock = regexp.MustCompile("(?s)(?:(as|to) `([\\w.]+)`[^`]*)?```(sql|python|console)\n(.*?)```")
	// tutorialNoise matches the duration of a test.
	tutorialNoise = regexp.MustCompile(`(?m) in [\d.]+s$`)
)

// TestTutorial_Slow follows docs/tutorial-jobs.md, and fails where a command prints anything but what the page shows.
func TestTutorial_Slow(t *testing.T) {
	longtest.Slow(t)
	s := &scene{T: t, packages: packages(t)}
	t.Parallel()
	s.url = clienttest.Start(t).URL()
	page, err := os.ReadFile("../../docs/tutorial-jobs.md")
	s.must(err)
	dir, files := t.TempDir(), make(map[string]string)
	for _, block := range tutorialBlock.FindAllStringSubmatch(string(page), -1) {
		preposition, name, language, text := block[1], block[2], block[3], block[4]
		if language == "console" {
			playTranscript(s, dir, text)
			continue
		}
		if preposition == "to" {
			text = files[name] + text
		}
		files[name] = text
		s.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	s.await("SELECT count(*) FROM purchases", "5")
}

// playTranscript runs the lines that begin with a prompt, and compares their output with the other lines.
func playTranscript(s *scene, dir, transcript string) {
	const programs = `walle() { command "${WALLE_PROGRAM:-walle}" "$@"; }; PATH=$WALLE_PACKAGES:$PATH; `
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	plain := func(text string) string { return strings.TrimSpace(tutorialNoise.ReplaceAllString(text, "")) }
	for _, step := range strings.Split("\n"+transcript, "\n$ ")[1:] {
		line, want, _ := strings.Cut(step, "\n")
		cmd := exec.CommandContext(ctx, "bash", "-c", programs+line)
		cmd.Dir, cmd.Env = dir, append(s.command("bash").Env, "PYTHONUNBUFFERED=1")
		got, err := cmd.CombinedOutput()
		if err != nil || plain(string(got)) != plain(want) {
			s.Errorf("$ %s\n%s\nerror: %v; the tutorial shows:\n%s", line, got, err, want)
		}
	}
}
