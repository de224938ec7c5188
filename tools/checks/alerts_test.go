package checks

import (
	"regexp"
	"strings"
	"testing"
)

// TestAlertsAreCovered fails where an alert never fires in the tests of the rules, or the docs do not say what to do.
func TestAlertsAreCovered(t *testing.T) {
	files := make(map[string]string)
	textFiles(t, func(name, text string) { files[name] = text })
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(files["deploy/prometheus/alerts.yml"], -1)
	if len(alerts) == 0 {
		t.Fatal("there are no alerts")
	}
	for _, alert := range alerts {
		if !strings.Contains(files["deploy/prometheus/alerts_test.yml"], `alertname="`+alert[1]+`"`) {
			t.Errorf("%s has no test", alert[1])
		}
		if !strings.Contains(files["docs/operations/alerts.md"], "| `"+alert[1]+"` |") {
			t.Errorf("docs/operations/alerts.md lacks %s", alert[1])
		}
	}
}
