package rowrule

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// HoldsOIDs reports whether the values of a type can name relations.
func HoldsOIDs(t datum.OID) bool {
	if elem := datum.ElemType(t); elem != 0 {
		t = elem
	}
	return t == datum.RegclassOID || t == datum.OIDOID
}

// CheckFinalOIDs returns an error if a value that is about to be stored names a table that its transaction has created,
// or that table's counter or key. These get other OIDs at the commit. The parameter view is the catalog with the
// changes of the transaction.
func CheckFinalOIDs(view *state.Snapshot, t datum.OID, v datum.Value) error {
	if view.Draft() == nil || v.IsNull() || !HoldsOIDs(t) {
		return nil
	}
	if elem := datum.ElemType(t); elem != 0 {
		for _, part := range v.Array().Elems {
			if err := CheckFinalOIDs(view, elem, part); err != nil {
				return err
			}
		}
		return nil
	}
	oid := datum.OID(v.Int())
	owner, _ := view.StreamByOID(uint32(pgcatalog.StreamOID(oid)))
	if !state.IsProvisional(owner.ID) {
		return nil
	}
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot store the OID of a relation in the transaction that has created it").
		WithDetail("OID %d belongs to table \"%s\", and changes at COMMIT.", oid, owner.Name).
		WithHint("COMMIT first, or store the name as text.")
}
