// Frozen is a program of TestFrozenNode_Slow: frozen DRIVER URL.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/lib/pq"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

const show = "SHOW walle.node"

// An asker returns the name of the node that it is connected to.
type asker func(ctx context.Context, node *string) error

func main() {
	connect := map[string]func(url string) asker{"pgx": withPgx, "GORM": withGORM, "lib/pq": withPq}[os.Args[1]]
	first := connect(os.Args[2])
	fmt.Println(must(ask(first)))
	must(io.ReadAll(os.Stdin))
	if _, err := ask(first); err != nil {
		fmt.Println("gave up")
	}
	fmt.Println(must(ask(connect(os.Args[2]))))
}

func ask(query asker) (node string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err = query(ctx, &node)
	return node, err
}

func withPgx(url string) asker {
	conn := must(pgx.Connect(context.Background(), url))
	return func(ctx context.Context, node *string) error { return conn.QueryRow(ctx, show).Scan(node) }
}

// withGORM also tests database/sql with pgx, on which GORM runs.
func withGORM(url string) asker {
	db := must(gorm.Open(postgres.Open(url), &gorm.Config{Logger: logger.Discard}))
	return func(ctx context.Context, node *string) error { return db.WithContext(ctx).Raw(show).Scan(node).Error }
}

func withPq(url string) asker {
	connector, sockets := must(pq.NewConnector(keywords(url))), new(dialer)
	connector.Dialer(sockets)
	conn := must(sql.OpenDB(connector).Conn(context.Background()))
	socket := sockets.latest
	return func(ctx context.Context, node *string) error {
		deadline, _ := ctx.Deadline()
		if err := socket.SetDeadline(deadline); err != nil {
			return err
		}
		return conn.QueryRowContext(context.Background(), show).Scan(node)
	}
}

// keywords converts a URL, in which lib/pq accepts only one host.
func keywords(url string) string {
	parts := regexp.MustCompile(`//(\w+)@(.*)/walle\?(.*)`).FindStringSubmatch(url)
	address := regexp.MustCompile(`([\d.]+):(\d+)`)
	return fmt.Sprintf("dbname=walle user=%s host=%s port=%s %s", parts[1], address.ReplaceAllString(parts[2], "$1"),
		address.ReplaceAllString(parts[2], "$2"), strings.ReplaceAll(parts[3], "&", " "))
}

// A dialer remembers the socket that it has opened last.
type dialer struct{ latest net.Conn }

func (d *dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialTimeout(network, address, 0)
}

func (d *dialer) DialTimeout(network, address string, timeout time.Duration) (_ net.Conn, err error) {
	d.latest, err = net.DialTimeout(network, address, timeout)
	return d.latest, err
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
