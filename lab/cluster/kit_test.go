// Package cluster runs the Helm chart on a real Kubernetes. Its tests only use the cluster that they are given, each in a namespace
// that it creates and deletes. lab/README.md says how to run them.
package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The variables that describe the cluster.
const (
	// kubeconfigVariable names its kubeconfig. KUBECONFIG does not count, because that may lead to production.
	kubeconfigVariable = "RINGMAIN_CLUSTER"
	// loadVariable is a shell command that loads the image archive in its last argument onto all machines.
	loadVariable = "RINGMAIN_CLUSTER_LOAD"
	// serverVariable replaces the chart's servers.image, and newerVariable names a later Redis to upgrade to. Both are optional.
	serverVariable, newerVariable = "RINGMAIN_CLUSTER_SERVER", "RINGMAIN_CLUSTER_NEWER_SERVER"
	// valkeyVariable names an image of Valkey that can copy from that first server. It is optional.
	valkeyVariable = "RINGMAIN_CLUSTER_VALKEY"
	// delayVariable replaces the chart's servers.startDelaySeconds. It is optional.
	delayVariable = "RINGMAIN_CLUSTER_START_DELAY"
)

const (
	// root is the root of the repository.
	root  = "../.."
	chart = root + "/deploy/helm/ringmain"
	// patience limits each wait. Only a failing test waits so long.
	patience = 15 * time.Minute
)

// scratch is a folder that the tests share.
var scratch string

func TestMain(m *testing.M) {
	if os.Getenv(kubeconfigVariable) == "" {
		fmt.Printf("these tests need a Kubernetes cluster in %s: see lab/README.md\n", kubeconfigVariable)
		return
	}
	var err error
	if scratch, err = os.MkdirTemp("", "ringmain-cluster-test-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(scratch)
	os.Exit(code)
}

// run returns the standard output of a command. The error has all that it has printed to standard error.
func run(ctx context.Context, stdin string, name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = strings.NewReader(stdin), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %.300q: %w\n%s", name, args, err, &stderr)
	}
	return string(out), err
}

// namespace is where a test runs. Use it on the test's goroutine.
type namespace struct {
	*testing.T
	name    string
	writers []*writer // those that run
}

// newNamespace creates one that only admits Pods without privileges. After a failure, it logs their state before it is deleted.
func newNamespace(t *testing.T) *namespace {
	n := &namespace{T: t, name: fmt.Sprintf("ringmain-test-%08x", rand.Uint32())}
	n.create(object{"apiVersion": "v1", "kind": "Namespace",
		"metadata": object{"name": n.name, "labels": object{"pod-security.kubernetes.io/enforce": "restricted"}}})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if t.Failed() {
			for _, args := range []string{"get pods,pvc -o wide", "get events --field-selector type=Warning",
				"logs --prefix --all-containers --ignore-errors --tail 40 -l app.kubernetes.io/name"} {
				out, err := run(ctx, "", "kubectl", n.in(strings.Fields(args))...)
				t.Logf("kubectl %s: %v\n%s", args, err, out)
			}
		}
		if _, err := run(ctx, "", "kubectl", n.in([]string{"delete", "namespace", n.name, "--wait=false"})...); err != nil {
			t.Error(err)
		}
	})
	return n
}

type object = map[string]any

// in puts the flags before the arguments that lead kubectl or helm to the namespace.
func (n *namespace) in(args []string) []string {
	return append([]string{"--kubeconfig", os.Getenv(kubeconfigVariable), "--namespace", n.name}, args...)
}

// try runs kubectl or helm in the namespace.
func (n *namespace) try(stdin, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(n.Context(), patience+time.Minute)
	defer cancel()
	return run(ctx, stdin, program, n.in(args)...)
}

// must is try for a command that has to succeed.
func (n *namespace) must(stdin, program string, args ...string) string {
	n.Helper()
	out, err := n.try(stdin, program, args...)
	if err != nil {
		n.Fatalf("%v\n%.2000s", err, out)
	}
	return out
}

func (n *namespace) kubectl(args ...string) string {
	n.Helper()
	return n.must("", "kubectl", args...)
}

func (n *namespace) create(o any) {
	n.Helper()
	n.must(n.encode(o), "kubectl", "create", "-f", "-")
}

func (n *namespace) encode(o any) string {
	n.Helper()
	text, err := json.Marshal(o)
	if err != nil {
		n.Fatal(err)
	}
	return string(text)
}

// get decodes the output of kubectl get.
func (n *namespace) get(into any, args ...string) {
	n.Helper()
	if err := json.Unmarshal([]byte(n.kubectl(append([]string{"get", "-o", "json"}, args...)...)), into); err != nil {
		n.Fatal(err)
	}
}

// until waits for a condition to return nil.
func (n *namespace) until(what string, condition func() error) {
	n.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(2 * time.Second) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			n.Fatalf("waiting until %s: %v", what, err)
		}
	}
}

// expect returns nil if got has a text.
func expect(got, want string) error {
	if !strings.Contains(got, want) {
		return fmt.Errorf("no %q in: %.2000s", want, got)
	}
	return nil
}

func (n *namespace) check(what string, err error) {
	n.Helper()
	if err != nil {
		n.Fatalf("%s: %v", what, err)
	}
}
