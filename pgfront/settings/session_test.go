package settings

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/rights"
)

// reports is an Owner that keeps what the client is told.
type reports struct{ told []string }

func (r *reports) SettingsChanged()                {}
func (r *reports) MeasureStep() time.Duration      { return 0 }
func (r *reports) IsCutOff() bool                  { return false }
func (r *reports) IsDrained() bool                 { return false }
func (r *reports) CheckRole(string) error          { return nil }
func (r *reports) CheckAuthorization(string) error { return nil }
func (r *reports) Actor() (*rights.Actor, error)   { return nil, errors.New("no role") }
func (r *reports) RoleRequested(string)            {}
func (r *reports) Keep(int64) error                { return nil }
func (r *reports) HasAppended() bool               { return false }
func (r *reports) ReportSetting(name, value string) {
	r.told = append(r.told, name+"="+value)
}

// TestSettingsOfTransaction fails if a transaction that ends leaves other settings than it should,
// or does not tell the client.
func TestSettingsOfTransaction(t *testing.T) {
	table := NewTable(Node{})
	for _, c := range []struct {
		rollback bool
		want     string // application_name in the end
		told     []string
	}{
		{false, "b", []string{"application_name=a", "application_name=b", "TimeZone=Asia/Tokyo", "TimeZone=UTC"}},
		{true, "a", []string{"application_name=a", "application_name=b", "TimeZone=Asia/Tokyo", "application_name=a", "TimeZone=UTC"}},
	} {
		owner := &reports{}
		s := NewSession(table, owner, "anna")
		set := func(name, value string, local bool) {
			if _, err := s.set(name, value, local); err != nil {
				t.Fatal(err)
			}
		}
		set("application_name", "a", false)
		s.EndTransaction(false)
		set("application_name", "b", false)
		set("timezone", "Asia/Tokyo", true)
		s.EndTransaction(c.rollback)
		if got := s.Get("application_name"); got != c.want || !slices.Equal(owner.told, c.told) {
			t.Errorf("rollback %v: application_name is %s, the client was told %v", c.rollback, got, owner.told)
		}
	}
}
