package client_test

import "fmt"

// Each version of a program states what it needs. The second one adds a column, and the first one still starts.
func ExampleClient_Define() {
	c := connect()
	defer c.Close()
	const first = "CREATE OR ALTER STREAM bookings (id uuid PRIMARY KEY) WITH (writers = 'any')"
	const second = "CREATE OR ALTER STREAM bookings (id uuid PRIMARY KEY, coupon text) WITH (writers = 'any')"
	for _, stream := range []string{first, second, first} {
		check(c.Define(ctx, stream, "CREATE OR ALTER CONSUMER confirmer ON bookings WITH (readers = 'any', retry_for = '1d')"))
	}
	execute("SELECT coupon FROM bookings")
	fmt.Println("the column stays")
	// Output: the column stays
}
