package pgfront_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/query/pgdata"
)

// TestSettingsAtStart fails where a connection string that PostgreSQL takes is refused: each setting
// that a user may SET can be given in options, too.
func TestSettingsAtStart(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn := s.connect(0)
		for _, setting := range pgdata.Settings() {
			if setting.Context != "user" || strings.HasPrefix(setting.Name, "transaction_") {
				continue
			}
			var value, got string
			if err := conn.QueryRow(t.Context(), "SELECT current_setting($1)", setting.Name).Scan(&value); err != nil {
				t.Fatal(err)
			}
			given, err := s.dial(s.dsn(0), func(config *pgx.ConnConfig) {
				config.RuntimeParams["options"] = "-c " + setting.Name + "=" + strings.ReplaceAll(value, " ", `\ `)
			})
			if err != nil {
				t.Errorf("%s=%s: %v", setting.Name, value, err)
				continue
			}
			if err := given.QueryRow(t.Context(), "SELECT current_setting($1)", setting.Name).Scan(&got); err != nil || got != value {
				t.Errorf("%s: %q, want %q: %v", setting.Name, got, value, err)
			}
			if err := given.Close(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}
