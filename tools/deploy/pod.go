//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
)

// pod runs the containers of a pod as the kubelet does.
type pod struct {
	world     *world
	manifests *manifests // as they were when the pod was created
	name      string
	ordinal   int
	address   string

	ready  atomic.Bool
	exits  atomic.Int32 // how often its container has exited by itself
	delete context.CancelFunc
	gone   chan struct{}
}

// restartDelay is shorter than the kubelet's, which begins at ten seconds.
const restartDelay = 2 * time.Second

func createPod(w *world, m *manifests, ordinal int) *pod {
	ctx, cancel := context.WithCancel(context.Background())
	p := &pod{
		world: w, manifests: m, name: fmt.Sprintf("%s-%d", m.set.Name, ordinal), ordinal: ordinal,
		delete: cancel, gone: make(chan struct{}),
	}
	w.running.Go(func() {
		defer close(p.gone)
		if err := p.run(ctx); err != nil {
			w.fail(fmt.Errorf("pod %s: %w", p.name, err))
		}
	})
	return p
}

func (p *pod) spec() core.PodSpec { return p.manifests.set.Spec.Template.Spec }

// oldTag is the tag of the image that has the program of an earlier release.
const oldTag = "old"

func (p *pod) isOld() bool { return strings.HasSuffix(p.spec().Containers[0].Image, ":"+oldTag) }

func (p *pod) awaitReady(ctx context.Context) error {
	return await(ctx, func() error {
		if !p.ready.Load() {
			return fmt.Errorf("pod %s is not ready:\n%s", p.name, launch.Tail(p.world.log(p.name)))
		}
		return nil
	})
}

// hostName is the pod's name in the headless Service.
func (p *pod) hostName() string { return p.name + "." + serviceName(p.manifests.nodes) }

func (p *pod) run(ctx context.Context) (err error) {
	if p.address, err = p.world.readdress(p.ordinal + 1); err != nil {
		return err
	}
	p.world.names.setLater(p.hostName()+"."+clusterDomain, p.address, true)
	defer p.world.names.setLater(p.hostName()+"."+clusterDomain, p.address, false)
	defer os.RemoveAll(filepath.Join(p.world.dir, p.name)) // removes the pod's emptyDir volumes
	for _, spec := range p.spec().InitContainers {
		c, err := p.container(spec)
		c.name += "-init"
		if err == nil {
			_, err = p.world.execute(context.WithoutCancel(ctx), c)
		}
		if err != nil {
			return err
		}
	}
	for err == nil && ctx.Err() == nil {
		if err = p.runContainer(ctx, p.spec().Containers[0]); err == nil && ctx.Err() == nil {
			p.exits.Add(1)
			backoff.Sleep(ctx, restartDelay)
		}
	}
	return err
}

// runContainer runs a container until its process exits. When ctx ends, it stops the process with SIGTERM.
func (p *pod) runContainer(ctx context.Context, spec core.Container) error {
	c, err := p.container(spec)
	if err != nil {
		return err
	}
	process, err := p.world.start(c)
	if err != nil {
		return err
	}
	defer process.Kill()
	err = p.watch(ctx, spec, process)
	p.setReady(false)
	if err != nil || ctx.Err() == nil {
		return err
	}
	grace := time.Duration(*p.spec().TerminationGracePeriodSeconds) * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if err := process.End(ctx, syscall.SIGTERM); err != nil && (ctx.Err() != nil || p.exits.Load() == 0) {
		return fmt.Errorf("it has not stopped cleanly within %v: %w", grace, err)
	}
	return nil
}

// container resolves the variables and volumes of a container.
func (p *pod) container(spec core.Container) (c container, err error) {
	fields := map[string]string{
		"metadata.name": p.name,
		"metadata.labels['topology.kubernetes.io/region']": "eu",
		"metadata.labels['topology.kubernetes.io/zone']":   fmt.Sprintf("eu-%c", 'a'+p.ordinal%3),
	}
	c = container{name: p.name, host: p.ordinal + 1, old: p.isOld()}
	var references []string
	for _, v := range spec.Env {
		if v.ValueFrom != nil {
			v.Value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		c.env, references = append(c.env, v.Name+"="+v.Value), append(references, "$("+v.Name+")", v.Value)
	}
	for _, word := range p.world.image.commandLine(spec.Command, spec.Args) {
		c.command = append(c.command, strings.NewReplacer(references...).Replace(word))
	}
	for _, m := range spec.VolumeMounts {
		source, failure := p.volume(m.Name)
		c.mounts, err = append(c.mounts, mount{source, m.MountPath, m.ReadOnly}), errors.Join(err, failure)
	}
	return c, err
}

func (p *pod) volume(name string) (string, error) {
	for _, v := range p.spec().Volumes {
		switch {
		case v.Name == name && v.Secret != nil:
			return secretDir(p.world, v.Secret.SecretName), nil
		case v.Name == name && v.EmptyDir != nil:
			return p.world.volume(filepath.Join(p.name, name))
		}
	}
	if claim := p.manifests.set.Spec.VolumeClaimTemplates[0]; claim.Name == name {
		return p.world.volume(claim.Name + "-" + p.name)
	}
	return "", fmt.Errorf("there is no volume %q", name)
}

func secretDir(w *world, name string) string { return filepath.Join(w.dir, "secret-"+name) }

func (p *pod) setReady(ready bool) {
	p.ready.Store(ready)
	p.world.names.set(serviceName(p.manifests.clients)+"."+clusterDomain, p.address, ready)
}

// watch runs a container's probes until the process exits or ctx ends. It returns an error where the kubelet would
// kill the process, because no step of a scenario justifies that.
func (p *pod) watch(ctx context.Context, spec core.Container, process *launch.Process) error {
	startup, readiness, liveness := &prober{Probe: spec.StartupProbe}, &prober{Probe: spec.ReadinessProbe},
		&prober{Probe: spec.LivenessProbe}
	for backoff.Sleep(ctx, 100*time.Millisecond) {
		select {
		case <-process.Done():
			return nil
		default:
		}
		if !startup.passing {
			p.probe(ctx, spec, startup)
		} else {
			p.probe(ctx, spec, readiness)
			p.probe(ctx, spec, liveness)
			p.setReady(readiness.passing)
		}
		if err := cmp.Or(startup.verdict, liveness.verdict); err != nil {
			return fmt.Errorf("the kubelet would kill it: %w", err)
		}
	}
	return nil
}

// prober is the state of a probe.
type prober struct {
	*core.Probe
	due      time.Time
	failures int32 // the number of consecutive failures
	passing  bool
	verdict  error // the last error, once failures has reached the threshold
}

func (p *pod) probe(ctx context.Context, spec core.Container, r *prober) {
	if time.Now().Before(r.due) {
		return
	}
	r.due = time.Now().Add(time.Duration(r.PeriodSeconds) * time.Second)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(r.TimeoutSeconds)*time.Second)
	defer cancel()
	err := get(ctx, p.world, p.url(spec, r.HTTPGet))
	r.failures++
	if err == nil {
		r.failures, r.passing, r.verdict = 0, true, nil
	} else if r.failures >= r.FailureThreshold {
		r.passing, r.verdict = false, err
	}
}

// preStop runs the hook that precedes SIGTERM.
func (p *pod) preStop(ctx context.Context) error {
	spec := p.spec().Containers[0]
	return get(ctx, p.world, p.url(spec, spec.Lifecycle.PreStop.HTTPGet))
}

func (p *pod) url(spec core.Container, action *core.HTTPGetAction) string {
	port := slices.IndexFunc(spec.Ports, func(c core.ContainerPort) bool { return c.Name == action.Port.StrVal })
	host := net.JoinHostPort(p.address, fmt.Sprint(spec.Ports[port].ContainerPort))
	return strings.ToLower(string(action.Scheme)) + "://" + host + action.Path
}

// get returns an error unless a GET of url has status 200. Like the kubelet, it presents no certificate and verifies
// none.
func get(ctx context.Context, w *world, url string) error {
	_, err := fetch(ctx, w, url, &tls.Config{InsecureSkipVerify: true})
	return err
}

// fetch returns the body of an answer with status 200.
func fetch(ctx context.Context, w *world, url string, security *tls.Config) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	if secret, ok := request.URL.User.Password(); ok {
		request.SetBasicAuth(request.URL.User.Username(), secret)
	}
	transport := &http.Transport{DialContext: w.net.Dial, DisableKeepAlives: true, TLSClientConfig: security}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", url, response.Status, body)
	}
	return string(body), err
}
