package dispatch

import (
	"errors"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A hint must name a statement that the cluster's version has.
func TestHintsFitVersion(t *testing.T) {
	var log state.Desc
	log.Name, log.Consumer = "c", &state.Consumer{Workers: new(state.Workers)}
	lost := reply{outlook: unreadable, failure: failure{engine.KindTrimmed, 3, 7}}
	doubted := reply{outlook: unconfirmed, failure: failure{entry: 3}}
	for want, err := range map[string]error{
		"ALTER CONSUMER c RESTART FROM 7.": lost.refusal(log, state.Desc{}, state.Version7),
		"SKIP CONSUMER c TRIMMED.":         lost.refusal(log, state.Desc{}, state.Version8),
		"ALTER CONSUMER c RESTART FROM 3.": doubted.refusal(log, state.Desc{}, state.Version7),
		"ALTER CONSUMER c CONFIRM.":        doubted.refusal(log, state.Desc{}, state.Version8),
	} {
		if e, ok := errors.AsType[*engine.Error](err); !ok || !strings.Contains(e.Hint, want) {
			t.Errorf("%#v, want the hint %s", err, want)
		}
	}
}
