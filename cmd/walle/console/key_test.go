package console

import (
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

// A pasted key must be taken for one, and a condition must not, even with a mistake in it.
func TestMaybeKey(t *testing.T) {
	columns := []column{{Name: "paid", OID: pgtype.BoolOID}, {Name: "cart", OID: pgtype.TextOID}}
	for text, want := range map[string]string{
		"cart-17": "cart-17", "42": "42", "Anna Smith": "Anna Smith", "anna@example.com": "anna@example.com",
		"2030-01-31 12:00:00+00": "2030-01-31 12:00:00+00", "order-in-1": "order-in-1", "cart": "cart",
		`"a = b"`: "a = b", "'paid'": "paid", "O'Neil": "O'Neil", "D'Arcy O'Neil": "D'Arcy O'Neil", `disk 3.5"`: `disk 3.5"`,
		"'O''Neil'": "O'Neil", `"3.5"" disk"`: `3.5" disk`, "'Cart and Co'": "Cart and Co",
		"cart like'a%'": "", "cart^@'a'": "",
		"paid": "", "PAID": "", `"paid"`: "", "NOT paid": "", "true": "", "crat = 1": "", "cart is null": "",
		"cart IN ('a')": "", "'a' < 'b'": "", "version BETWEEN 1 AND 2": "", "version::bool": "",
	} {
		if key, ok := maybeKey(text, columns); ok != (want != "") || ok && key != want {
			t.Errorf("%s: %q, %v", text, key, ok)
		}
	}
}
