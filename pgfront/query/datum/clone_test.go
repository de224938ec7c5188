package datum

import "testing"

// COPY keeps clones of the rows that wait for a counter, while its ColumnInput reads on.
func TestCloneOutlivesColumnInput(t *testing.T) {
	in := new(Codec).NewColumnInput(NumericOID, -1, TextFormat)
	amounts := []string{"12.50", "1300.00", "7.25"}
	var kept []Value
	for _, amount := range amounts {
		v, err := in.Read([]byte(amount))
		if err != nil {
			t.Fatal(err)
		}
		kept = append(kept, v.Clone())
	}
	for i, amount := range amounts {
		if got := kept[i].Numeric().String(); got != amount {
			t.Errorf("the clone of %s has become %s", amount, got)
		}
	}
}
