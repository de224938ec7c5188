package datum

// RowSize estimates the memory that a row takes.
func RowSize(row []Value) int64 {
	size := int64(24)
	for _, v := range row {
		size += v.Size()
	}
	return size
}
