package pgfront

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// reports is a settingsOwner that keeps what the client is told.
type reports struct{ told []string }

func (r *reports) settingsChanged()                {}
func (r *reports) isStandby() bool                 { return false }
func (r *reports) notice(string, *pgerror.Error)   {}
func (r *reports) checkRole(string) error          { return nil }
func (r *reports) checkAuthorization(string) error { return nil }
func (r *reports) actor() (*rights.Actor, error)   { return nil, errRoleGone }
func (r *reports) reportSetting(d *settingDef, value string) {
	r.told = append(r.told, d.name+"="+value)
}

// TestSettingsOfTransaction fails if a transaction that ends leaves other settings than it should,
// or does not tell the client.
func TestSettingsOfTransaction(t *testing.T) {
	table := newSettingTable(Config{})
	for _, c := range []struct {
		rollback bool
		want     string // application_name in the end
		told     []string
	}{
		{false, "b", []string{"application_name=a", "application_name=b", "TimeZone=Asia/Tokyo", "TimeZone=UTC"}},
		{true, "a", []string{"application_name=a", "application_name=b", "TimeZone=Asia/Tokyo", "application_name=a", "TimeZone=UTC"}},
	} {
		owner := &reports{}
		s := &sessionSettings{table: &table, tx: &transaction{}, owner: owner}
		set := func(name, value string, local bool) {
			if _, err := s.set(name, value, local); err != nil {
				t.Fatal(err)
			}
		}
		set("application_name", "a", false)
		s.endTransaction(false)
		set("application_name", "b", false)
		set("timezone", "Asia/Tokyo", true)
		s.endTransaction(c.rollback)
		if got := s.get("application_name"); got != c.want || !slices.Equal(owner.told, c.told) {
			t.Errorf("rollback %v: application_name is %s, the client was told %v", c.rollback, got, owner.told)
		}
	}
}
