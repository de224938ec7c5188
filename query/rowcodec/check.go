package rowcodec

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Check returns an error unless this package can encode the types, defaults and keys of a schema. The catalog checks
// everything else.
func Check(schema *state.Schema) error {
	if schema == nil {
		return nil
	}
	var further []int
	for _, k := range schema.FurtherKeys() {
		further = append(further, k.Columns...)
	}
	for i, c := range schema.Columns {
		err := CheckType(c.Name, datum.OID(c.Type))
		if err == nil && c.Default != nil {
			_, err = ReadValue(&c, c.Default)
		}
		// A char(n) column may be part of a further key, which is a unique key other than the main key. All its stored
		// values are padded to one length, so equal values have equal bytes. It cannot be the main key, because a query
		// looks that key up by a value that need not be padded.
		isPadded := datum.OID(c.Type) == datum.BPCharOID && c.Typmod >= 0
		if err == nil && (i+1 == schema.Key || (slices.Contains(further, i+1) && !isPadded)) {
			err = CheckKey(c)
		}
		if err == nil && i+1 == schema.Version {
			err = checkVersion(c, schema.VersionName())
		}
		if err == nil && schema.Counter != nil && i+1 == schema.Counter.Column && !datum.IsInteger(datum.OID(c.Type)) {
			err = pgerror.Newf(pgerrcode.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkVersion checks the column that holds the versions of keys. It can fail only in a restore, whose columns come
// from outside.
func checkVersion(c state.Column, name string) error {
	if c.Name != name || datum.OID(c.Type) != datum.Int8OID || !c.NotNull || c.Default != nil || c.DefaultText != "" || len(c.Former) > 0 {
		return pgerror.Newf(pgerrcode.InvalidTableDefinition, "column \"%s\" cannot hold the versions of keys", c.Name)
	}
	return nil
}

// CheckType returns an error unless a column can have a type.
func CheckType(column string, t datum.OID) error {
	switch info := datum.TypeInfo(t); {
	case info != nil && info.Kind == 'p':
		return pgerror.Newf(pgerrcode.InvalidTableDefinition,
			"column \"%s\" has pseudo-type %s", column, datum.TypeName(t))
	case !datum.Storable(t):
		return pgerror.Unsupported("a column of type %s", datum.TypeName(t)).WithHint("Store its values as text, or as jsonb.")
	}
	return nil
}

// CheckKey accepts the types whose equal values have equal bytes, since the index compares bytes.
func CheckKey(c state.Column) error {
	switch t := datum.OID(c.Type); {
	case datum.IsInteger(t), datum.IsMoment(t), t == datum.NumericOID && c.Typmod >= 0:
	case t == datum.TextOID, t == datum.VarcharOID, t == datum.ByteaOID, t == datum.UUIDOID:
	case t == datum.BoolOID, t == datum.TimeOID, t == datum.InetOID:
	default:
		return pgerror.Unsupported("a key of type %s", datum.TypeName(t)).
			WithHint("Use text, varchar, bytea, uuid, inet, boolean, an integer, numeric(p, s), a date or a time.")
	}
	return nil
}
