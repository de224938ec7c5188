package builtins

// SetFunc is the shape of set-returning functions.
type SetFunc = func(*Call, []Value) (SetRows, error)

// SetRows returns the next row; ok is false after the last.
type SetRows func() (row []Value, ok bool, err error)

// NoRows is a SetRows without rows.
func NoRows() ([]Value, bool, error) { return nil, false, nil }

// RowsOnce makes one row.
func RowsOnce(row []Value) SetRows { return tableRows([][]Value{row}) }

// one makes a row of one value.
func one(v Value) []Value { return []Value{v} }

// listRows makes rows of the values of a list.
func listRows(list []Value) SetRows {
	return func() ([]Value, bool, error) {
		if len(list) == 0 {
			return nil, false, nil
		}
		v := list[0]
		list = list[1:]
		return one(v), true, nil
	}
}

// tableRows returns the rows of a list that is in memory.
func tableRows(list [][]Value) SetRows {
	return func() ([]Value, bool, error) {
		if len(list) == 0 {
			return nil, false, nil
		}
		row := list[0]
		list = list[1:]
		return row, true, nil
	}
}
