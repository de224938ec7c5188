//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

func need(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil && os.Getenv("REQUIRE_INSTALLED") != "" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip(err)
	}
}

func mustRender(t *testing.T, values ...string) *manifests {
	t.Helper()
	need(t, "helm")
	m, err := render(values...)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// With every value set, the chart must pass helm lint, fit Kubernetes' types, and let the pods find each other.
func TestChart(t *testing.T) {
	m := mustRender(t, "tls.secretName=certs,tls.passwordSecretName=secret,storage.className=fast",
		"imagePullSecrets[0].name=pull,extraArgs[0]=--repair-after=1h,podAnnotations.a=b,nodeSelector.disk=ssd",
		"archive.secretName=keys,archive.claimName=shared,serviceAccountName=walle",
		"tolerations[0].operator=Exists,priorityClassName=high,service.type=LoadBalancer,service.annotations.a=b",
		"affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack")
	if out, err := output("helm", "lint", "--strict", chart, "--set", "insecure=true"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	labels := m.set.Spec.Template.Labels
	for promise, kept := range map[string]bool{
		"pods start in parallel":     m.set.Spec.PodManagementPolicy == apps.ParallelPodManagement,
		"pods have names":            m.set.Spec.ServiceName == m.nodes.Name && m.nodes.Spec.ClusterIP == core.ClusterIPNone,
		"names exist before a start": m.nodes.Spec.PublishNotReadyAddresses,
		"clients get ready pods":     !m.clients.Spec.PublishNotReadyAddresses,
		"one pod is evicted at most": m.budget.Spec.MaxUnavailable.IntValue() == 1,
		"commands have a /tmp": slices.ContainsFunc(m.set.Spec.Template.Spec.Containers[0].VolumeMounts,
			func(v core.VolumeMount) bool { return v.MountPath == "/tmp" && !v.ReadOnly }),
		"all select the pods": reflect.DeepEqual([]map[string]string{labels, labels, labels, labels}, []map[string]string{
			m.set.Spec.Selector.MatchLabels, m.budget.Spec.Selector.MatchLabels, m.nodes.Spec.Selector, m.clients.Spec.Selector,
		}),
	} {
		if !kept {
			t.Errorf("not true: %s", promise)
		}
	}
}

// A pod must be able to wait for another that is down, and then still have its time to drain. One that hangs must not wait.
func TestPodWaitsForMajority(t *testing.T) {
	for values, wait := range map[string]int64{"replicas=3": 3600, "majorityWaitSeconds=null": 3600, "majorityWaitSeconds=0": 0} {
		pod := mustRender(t, "insecure=true", values).set.Spec.Template.Spec
		c := pod.Containers[0]
		if c.Lifecycle == nil || c.Lifecycle.PreStop.HTTPGet.Path != fmt.Sprintf("/prestop?timeout=%ds", wait) ||
			*pod.TerminationGracePeriodSeconds != wait+30 || *c.LivenessProbe.TerminationGracePeriodSeconds != 30 {
			t.Errorf("%s: the hook is %v, within %d s", values, c.Lifecycle, *pod.TerminationGracePeriodSeconds)
		}
	}
}

// DoNotSchedule means nothing without minDomains, which Kubernetes refuses with ScheduleAnyway.
func TestSpread(t *testing.T) {
	for _, when := range []string{"DoNotSchedule", "ScheduleAnyway"} {
		m := mustRender(t, "insecure=true,spread.zones="+when+",spread.machines="+when)
		for _, c := range m.set.Spec.Template.Spec.TopologySpreadConstraints {
			if (c.MinDomains != nil && *c.MinDomains >= 3) != (when == "DoNotSchedule") {
				t.Errorf("%s: %v", when, &c)
			}
		}
	}
}

// The chart must work as a dependency: with a condition, under aliases, and with build metadata in its version.
func TestDependency(t *testing.T) {
	need(t, "helm")
	parent := t.TempDir()
	err := os.WriteFile(filepath.Join(parent, "Chart.yaml"), []byte(`{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [
  {name: walle, version: 9.0.0+1a, alias: events}, {name: walle, version: 9.0.0+1a, alias: jobs, condition: jobs.enabled}]}`), 0o644)
	if err == nil {
		_, err = output("helm", "package", chart, "--version", "9.0.0+1a", "--destination", filepath.Join(parent, "charts"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for values, wants := range map[string][]string{
		"jobs.enabled=false": {"serviceName: shop-walle-nodes", "helm.sh/chart: events-9.0.0_1a"},
		"jobs.enabled=true":  {"both be named shop-walle: set nameOverride"},
		"jobs.enabled=true,jobs.nameOverride=jobs": {
			"serviceName: shop-walle-nodes", "serviceName: shop-jobs-nodes", `app.kubernetes.io/name: "jobs"`,
		},
	} {
		out, err := output("helm", "template", "shop", parent, "--set", "events.insecure=true,jobs.insecure=true,"+values)
		for _, want := range wants {
			if !strings.Contains(fmt.Sprint(string(out), err), want) {
				t.Errorf("%s: %q is missing (error: %v)", values, want, err)
			}
		}
	}
}

// A password must reach the nodes, with or without TLS.
func TestPassword(t *testing.T) {
	for _, security := range []string{"insecure=true", "tls.secretName=certs"} {
		pod := mustRender(t, security, "tls.passwordSecretName=secret").set.Spec.Template.Spec
		isPassword := func(v core.Volume) bool { return v.Secret != nil && v.Secret.SecretName == "secret" }
		if args := pod.Containers[0].Args; !slices.Contains(args, "--password-file=/etc/walle/password/password") ||
			!slices.ContainsFunc(pod.Volumes, isPassword) {
			t.Errorf("%s: the node has the flags %q, and the volumes %v", security, args, pod.Volumes)
		}
	}
}

// A change of replicas must restart no pod.
func TestScalingKeepsPods(t *testing.T) {
	three, five := mustRender(t, "insecure=true"), mustRender(t, "insecure=true,replicas=5")
	if *five.set.Spec.Replicas != 5 || !reflect.DeepEqual(three.set.Spec.Template, five.set.Spec.Template) {
		t.Errorf("replicas is %d, or the template of the pods depends on it", *five.set.Spec.Replicas)
	}
}

// Values that would leave a cluster open or unable to start must be refused.
func TestBadValues(t *testing.T) {
	need(t, "helm")
	for values, want := range map[string]string{
		"replicas=3":                              "set either tls.secretName",
		"insecure=true,tls.secretName=certs":      "set either tls.secretName",
		"insecure=true,service.type=LoadBalancer": "needs tls.secretName",
		"insecure=true,replicas=2":                "replicas",
		"insecure=true,replicaCount=5":            "replicaCount",
	} {
		if _, err := render(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

// The compose file must fit its schema, mount only files that exist, and publish ports on loopback only.
func TestCompose(t *testing.T) {
	need(t, "docker-compose")
	services, err := readCompose("")
	if err != nil || len(services) != 5 {
		t.Fatalf("%d services: %v", len(services), err)
	}
	for name, s := range services {
		for _, v := range s.Volumes {
			if _, err := os.Stat(v.Source); v.Type == "bind" && err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, p := range s.Ports {
			if p.HostIP != "127.0.0.1" {
				t.Errorf("%s publishes a port on %q", name, p.HostIP)
			}
		}
	}
}

// A build's number or a short hash may have only digits, which Helm takes for a number.
func TestNumericTag(t *testing.T) {
	for _, tag := range []string{"20270101", "0.10", "007"} {
		if got := mustRender(t, "insecure=true,image.tag="+tag).set.Spec.Template.Spec.Containers[0].Image; got != "walle:"+tag {
			t.Errorf("tag %s gives image %s", tag, got)
		}
	}
}
