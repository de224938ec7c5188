package ledger

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/tools/longtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// interrupter lets a number of statements pass, and cancels the later ones.
type interrupter struct{ left int }

func (i *interrupter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	if i.left == 0 {
		cancelled, cancel := context.WithCancel(ctx)
		cancel()
		return cancelled
	}
	i.left--
	return ctx
}

func (*interrupter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func adminOf(url, name string, tracer pgx.QueryTracer) Admin {
	return Admin{Name: name, Session: func(ctx context.Context, work func(*pgx.Conn) error) error {
		config, err := pgx.ParseConfig(url)
		if err != nil {
			return err
		}
		config.Tracer = tracer
		conn, err := pgx.ConnectConfig(ctx, config)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return work(conn)
	}}
}

// TestInterruptedSetAside_Slow ends SetAside before each of its statements, and calls it again. It fails unless each of the
// four streams then has a service of its own.
func TestInterruptedSetAside_Slow(t *testing.T) {
	longtest.Slow(t)
	ctx, url := t.Context(), clienttest.Start(t).URL()
	conn, err := pgx.Connect(ctx, url)
	must(t, err)
	defer conn.Close(ctx)
	c, err := client.New(url)
	must(t, err)
	defer c.Close()
	for statements, finished := 0, false; !finished; statements++ {
		name := fmt.Sprintf("db%02d", statements)
		l := New(c, name, client.Position{})
		create := func() { must(t, errors.Join(l.create(ctx, name), l.create(ctx, l.backupStream()))) }
		create()
		_, err := conn.Exec(ctx, strings.ReplaceAll(
			"SET walle_client.service = '*'; CLAIM STREAM $s; INSERT INTO $s (data) VALUES ('x'); RELEASE STREAM $s", "$s", name))
		must(t, err)
		_, err = adminOf(url, name, &interrupter{statements}).SetAside(ctx)
		if finished = err == nil; !finished && !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		create()
		for { // the node may not have ended the interrupted session yet
			if _, err = adminOf(url, name, nil).SetAside(ctx); err == nil || !strings.Contains(err.Error(), "has a primary") {
				break
			}
		}
		must(t, err)
		var own int
		var all string
		must(t, conn.QueryRow(ctx, `SELECT count(*) FILTER (WHERE service = name), string_agg(name || ': ' || service, ', ')
			FROM walle.streams WHERE starts_with(name, $1)`, name).Scan(&own, &all))
		if own != 4 {
			t.Errorf("after %d statements, the services are %s", statements, all)
		}
	}
}

// TestOptions_Slow fails if a server would take another service's empty stream, refuse a restored ledger, or miss that a
// stream has no retention.
func TestOptions_Slow(t *testing.T) {
	longtest.Slow(t)
	ctx, url := t.Context(), clienttest.Start(t).URL()
	conn, err := pgx.Connect(ctx, url)
	must(t, err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, `CREATE STREAM other WITH (service = 'x'); CREATE STREAM own WITH (service = 'own');
		CREATE STREAM plain WITH (retention = '1h'); CREATE STREAM restored WITH (service = 'x');
		SET walle_client.service = 'x'; CLAIM STREAM restored; INSERT INTO restored (data) VALUES ('x')`)
	must(t, err)
	for name, want := range map[string]error{"other": ErrOtherService, "own": nil, "plain": nil, "restored": nil} {
		a := adminOf(url, name, nil)
		if err := a.CheckService(ctx); !errors.Is(err, want) {
			t.Errorf("stream %s gives %v, want %v", name, err, want)
		}
		if got := a.IsUnlimited(ctx, name); got != (name != "plain") {
			t.Errorf("stream %s is unlimited: %v", name, got)
		}
	}
	must(t, adminOf(url+"&walle_client.service=x", "other", nil).CheckService(ctx))
	_, hint, _ := strings.Cut(adminOf(url, "other", nil).CheckService(ctx).Error(), "run ")
	_, err = conn.Exec(ctx, hint)
	must(t, errors.Join(err, adminOf(url, "other", nil).CheckService(ctx)))
}
