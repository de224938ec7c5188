//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5"
)

// operator does what docs/operations/kubernetes.md says.
type operator struct {
	*statefulSet
	certs  string // the directory of walle cert; empty without TLS
	client *appender
	tables *tables
}

const clientService = release + "." + namespace + ".svc"

func tryChart(ctx context.Context, w *world) (err error) {
	o := &operator{statefulSet: &statefulSet{world: w, values: []string{"tls.passwordSecretName=password"}}}
	defer o.scale(0)
	if w.insecure {
		o.values = append(o.values, "insecure=true")
	} else {
		err = o.createCertificates()
	}
	if err := errors.Join(err, o.addToSecret("password", "password", []byte(password))); err != nil {
		return err
	}
	o.client, o.tables = startAppender(access{w, o.certs}, clientService), startTables(w, access{w, o.certs})
	o.created = o.tables.use
	err = play(ctx, o.client, o.steps()...)
	o.tables.stop()
	for _, p := range o.pods {
		if err == nil {
			err = o.client.check(ctx, p.hostName())
		}
	}
	if err != nil {
		return err
	}
	return o.tables.check(ctx, o.pods[0])
}

func (o *operator) steps() (steps []step) {
	add := func(title string, run func(context.Context) error) {
		steps = append(steps, step{title, func(ctx context.Context) error {
			defer o.tables.report()
			if err := run(ctx); err != nil {
				return err
			}
			return o.awaitWell(ctx)
		}})
	}
	roll := func(value string) func(context.Context) error {
		return func(ctx context.Context) error { return o.roll(ctx, value) }
	}
	if o.world.oldProgram == "" {
		add("install", func(ctx context.Context) error { return o.upgrade(ctx) })
	} else {
		add("install the earlier release", func(ctx context.Context) error { return o.upgrade(ctx, "image.tag="+oldTag) })
		add("upgrade", roll("image.tag=new"))
	}
	add("try a wrong password", func(ctx context.Context) error { return o.client.checkRefuses(ctx, clientService) })
	for i := range o.world.rollouts {
		add(fmt.Sprintf("roll, %d of %d", i+1, o.world.rollouts), roll(fmt.Sprintf("extraArgs[0]=--repair-after=%dm", 31+i)))
	}
	add("grow to five", o.grow)
	add("roll five", roll("extraArgs[0]=--repair-after=30m"))
	add("replace the lost volume of a founder", func(ctx context.Context) error { return o.replaceVolume(ctx, 0) })
	add("delete all pods at once", func(ctx context.Context) error {
		if err := o.deleteAll(ctx); err != nil {
			return err
		}
		return o.upgrade(ctx)
	})
	add("shrink to three", o.shrink)
	add("replace a lost volume of three", func(ctx context.Context) error { return o.replaceVolume(ctx, 2) })
	return steps
}

// roll replaces all pods, and demands that none of the new ones has to be started twice.
func (o *operator) roll(ctx context.Context, value string) error {
	o.tables.rolling.Store(true)
	defer o.tables.rolling.Store(false)
	if err := o.upgrade(ctx, value); err != nil {
		return err
	}
	if err := o.awaitWell(ctx); err != nil {
		return err
	}
	for _, p := range o.pods {
		if exits := p.exits.Load(); exits > 0 {
			return fmt.Errorf("pod %s has exited %d times", p.name, exits)
		}
	}
	return nil
}

// awaitWell waits until each pod says that the cluster is well.
func (o *operator) awaitWell(ctx context.Context) error {
	isWell := func(ctx context.Context, conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, "SELECT reason FROM walle.health WHERE status <> 'well'")
		reasons, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if len(reasons) > 0 {
			return errors.New(strings.Join(reasons, " "))
		}
		return err
	}
	for _, p := range o.pods {
		s := &session{access: o.tables.access, pod: p}
		err := await(ctx, func() error { return s.run(ctx, isWell) })
		s.close()
		if err == nil {
			// Make sure that scrapes work, since the referee excuses a pod that it cannot scrape.
			_, err = o.tables.access.metrics(ctx, p)
		}
		if err != nil {
			return fmt.Errorf("the health on pod %s: %w", p.name, err)
		}
	}
	return nil
}

func (o *operator) createCertificates() (err error) {
	o.values = append(o.values, "tls.secretName=tls")
	if o.certs, err = o.world.volume("certs"); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"ca"}, {"user", "walle"}, {"node", "walle", clientService, "*." + release + "-nodes." + namespace + ".svc"},
	} {
		if _, err := output(o.world.program, append(append([]string{"cert"}, args...), "--dir", o.certs)...); err != nil {
			return err
		}
	}
	// The walle commands read these files as the image's user.
	for _, name := range []string{"ca.crt", "user.walle.crt", "user.walle.key"} {
		err = errors.Join(err, os.Chown(filepath.Join(o.certs, name), imageUser, imageUser))
	}
	files := map[string]string{"ca.crt": "ca.crt", "tls.crt": "node.walle.crt", "tls.key": "node.walle.key"}
	for key, name := range files {
		text, failure := os.ReadFile(filepath.Join(o.certs, name))
		err = errors.Join(err, failure, o.addToSecret("tls", key, text))
	}
	return err
}

// addToSecret writes a file as the kubelet does with fsGroup: it belongs to root, and the group may read it.
func (o *operator) addToSecret(secret, key string, text []byte) error {
	dir, err := o.world.volume(filepath.Base(secretDir(o.world, secret)))
	return errors.Join(err, os.WriteFile(filepath.Join(dir, key), text, 0o440), os.Chmod(filepath.Join(dir, key), 0o440))
}

// walle runs a command against the Service.
func (o *operator) walle(ctx context.Context, args ...string) (string, error) {
	c := container{name: "operator", host: clientHost, env: []string{"PGPASSWORD=" + password}}
	c.command = append(append([]string{"walle"}, args...), "--dsn", "walle@"+clientService)
	if o.certs != "" {
		c.command, c.mounts = append(c.command, "--certs", "/certs"), []mount{{o.certs, "/certs", true}}
	}
	return o.world.execute(ctx, c)
}

// each runs commands in turn.
func (o *operator) each(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		say("  walle %s", strings.Join(args, " "))
		if _, err := o.walle(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// awaitTrue waits until a query returns true.
func (o *operator) awaitTrue(ctx context.Context, query string) error {
	return await(ctx, func() error {
		out, err := o.walle(ctx, "sql", "--json", "-c", "SELECT ("+query+") AS ok")
		if err == nil && out != `{"ok":true}` {
			err = fmt.Errorf("%s: %s", query, out)
		}
		return err
	})
}

var awaitCopies = []string{"status", "--wait"}

// grow scales the cluster to five nodes. It also waits for the catalog to get five replicas, as the catalog of any
// real cluster would have before the cluster shrinks again.
func (o *operator) grow(ctx context.Context) error {
	if err := o.upgrade(ctx, "replicas=5"); err != nil {
		return err
	}
	const spread = "SELECT count(*) = 5 AND count(DISTINCT zone) = 3 FROM walle.nodes WHERE alive AND keeps_catalog"
	if err := o.awaitTrue(ctx, spread); err != nil {
		return err
	}
	return o.each(ctx, awaitCopies)
}

func (o *operator) removeVolume(p *pod) error {
	return os.RemoveAll(filepath.Join(o.world.dir, o.manifests.set.Spec.VolumeClaimTemplates[0].Name+"-"+p.name))
}

// replaceVolume demands that the pod with the empty volume is refused until its predecessor is dropped.
func (o *operator) replaceVolume(ctx context.Context, ordinal int) error {
	old := o.pods[ordinal]
	old.delete()
	<-old.gone
	if err := o.removeVolume(old); err != nil {
		return err
	}
	o.recreate(ordinal)
	err := await(ctx, func() error {
		if o.pods[ordinal].exits.Load() == 0 {
			return errors.New("the pod without its data has not been refused")
		}
		return nil
	})
	if err == nil {
		err = o.each(ctx, []string{"node", "drop", old.name, "--force"})
	}
	if err == nil {
		err = o.awaitReady(ctx)
	}
	if err != nil {
		return err
	}
	return o.each(ctx, awaitCopies)
}

func (o *operator) shrink(ctx context.Context) error {
	for len(o.pods) > 3 {
		last := o.pods[len(o.pods)-1]
		err := o.each(ctx, []string{"node", "drain", last.name})
		if err == nil {
			err = o.upgrade(ctx, fmt.Sprint("replicas=", last.ordinal))
		}
		if err == nil {
			err = o.each(ctx, []string{"node", "drop", last.name}, awaitCopies)
		}
		if err == nil {
			err = o.removeVolume(last)
		}
		if err != nil {
			return err
		}
	}
	return o.awaitTrue(ctx, "SELECT count(*) = 3 AND bool_and(alive AND keeps_catalog) FROM walle.nodes")
}
