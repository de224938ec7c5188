package sqltests_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestSettingsLikePostgreSQL_Slow fails where a setting has another type, unit or range than in PostgreSQL. Minor
// releases and distributions add settings, so only those that both have are compared.
func TestSettingsLikePostgreSQL_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const query = `SELECT concat_ws(' ', name, context, vartype, unit, min_val, max_val, enumvals::text) FROM pg_settings
		WHERE name <> 'server_version_num' AND name NOT LIKE '%compression'` // whose methods depend on the build
	theirs := texts(t, connect(t, oracle(t).DSN()), query)
	compared := 0
	for _, ours := range texts(t, connect(t, cluster(t, 1).DSN(1)), query) {
		name, _, _ := strings.Cut(ours, " ")
		i := slices.IndexFunc(theirs, func(s string) bool { return strings.HasPrefix(s, name+" ") })
		if i < 0 {
			continue
		}
		compared++
		if ours != theirs[i] {
			t.Errorf("WALLE      %s\nPostgreSQL %s", ours, theirs[i])
		}
	}
	if compared < 300 {
		t.Errorf("only %d settings were compared", compared)
	}
}
