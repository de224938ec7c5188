package settings

import (
	"fmt"
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/pgerror"
)

// quotaSettings returns the settings that belong to a role rather than a session. The code that enforces them reads
// them from the catalog.
func quotaSettings() []*definition {
	quota := func(name, unit, text string) *definition {
		return &definition{name: name, value: "-1", context: "superuser", kind: settingInteger, unit: unit, min: -1, max: math.MaxInt32,
			quota: true, works: true, unlisted: true, text: text}
	}
	stored := quota(rights.MaxStoredBytes, "B", "How much the role's streams may store before appends to them fail; -1 is no limit.")
	stored.max = 1 << 53 // the limit up to which a float64 holds every integer exactly
	return []*definition{
		stored,
		quota(rights.MaxStreams, "", "How many streams the role may own; -1 is no limit."),
		quota(rights.QueryMemory, "kB", "How much memory the role's sessions may keep on each node; -1 is no limit."),
	}
}

// QueryMemory returns how many bytes a role's sessions may keep on a node. The result is negative if the role has no
// quota.
func QueryMemory(r *rights.Role) int64 {
	if value, set := r.Setting(rights.QueryMemory); set {
		if kB, ok := ParseNumber(value, "kB"); ok {
			return int64(kB) << 10
		}
	}
	return rights.NoLimit
}

func errQuota(d *definition) error {
	return &pgerror.Error{Code: pgerrcode.CantChangeRuntimeParam, Message: fmt.Sprintf("parameter \"%s\" cannot be set for a session", d.name),
		Hint: fmt.Sprintf("A superuser can set it for a role: ALTER ROLE name SET %s = value.", d.name)}
}

// MayResetDefault returns an error if only a superuser may remove a parameter from a role, and the session is not a
// superuser.
func (s *Session) MayResetDefault(name string) error {
	d, err := s.table.find(name)
	if err != nil {
		return nil // another release may have stored the unknown parameter
	}
	return s.checkPrivilege(d)
}
