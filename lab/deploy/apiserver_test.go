package deploy

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// clusterTimeout is testTimeout for programs of Kubernetes, which take long to start on a busy machine.
const clusterTimeout = 5 * time.Minute

// fewerCollections is a variable with which Helm, promtool and the programs of Kubernetes need less CPU time.
const fewerCollections = "GOGC=400"

// tool returns the path of a program that scripts/deps.sh installs.
func tool(t *testing.T, name string) string {
	t.Helper()
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	for _, candidate := range []string{filepath.Join(cache, "ringmain", "kubernetes", "bin", name), name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Fatalf("%s is missing: run `make deps`", name)
	return ""
}

// daemon runs a program until the test ends, and shows the end of its output if the test fails.
func daemon(t *testing.T, name string, args ...string) {
	t.Helper()
	var said bytes.Buffer
	cmd := exec.Command(tool(t, name), args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), fewerCollections), &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // fails if it has ended
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("%s said:\n%s", name, said.Bytes()[max(0, said.Len()-1000):])
		}
	})
}

// until waits for a condition.
func until(t *testing.T, what string, condition func() error) {
	t.Helper()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(clusterTimeout); ; <-tick.C {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timeout: %s: %v", what, err)
		}
	}
}

// apiServer is a kube-apiserver with RBAC, on loopback.
type apiServer struct {
	address, token     string
	kubeconfig, caFile string
	client             *http.Client
}

func startAPIServer(t *testing.T) *apiServer {
	t.Helper()
	tier.Long(t)
	dir := t.TempDir()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	ports := newPorts(t) // any three
	etcd, peers := "http://"+ports.addr("7390"), "http://"+ports.addr("9380")
	a := &apiServer{address: ports.addr("6380"), token: rand.Text(), kubeconfig: dir + "/kubeconfig", caFile: dir + "/apiserver.crt"}
	write(t, dir+"/accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	write(t, dir+"/tokens", a.token+",admin,admin,system:masters\n")
	write(t, a.kubeconfig, fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: test,
  contexts: [{name: test, context: {cluster: test, user: admin}}], users: [{name: admin, user: {token: %q}}],
  clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: %q}}]}`, a.token, a.address, a.caFile))

	daemon(t, "etcd", "--data-dir", dir+"/etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	until(t, "etcd runs", func() error { return get(ports.addr("7390"), "/health", nil) })
	host, port, _ := net.SplitHostPort(a.address)
	daemon(t, "kube-apiserver", "--etcd-servers", etcd, "--cert-dir", dir, "--bind-address", host, "--secure-port", port,
		"--advertise-address", host, "--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.96.0.0/16",
		"--token-auth-file", dir+"/tokens", "--authorization-mode", "RBAC", "--service-account-issuer", "https://"+a.address,
		"--service-account-key-file", dir+"/accounts.key", "--service-account-signing-key-file", dir+"/accounts.key")
	until(t, "the API server is ready", func() error {
		authorities := x509.NewCertPool()
		if text, _ := os.ReadFile(a.caFile); !authorities.AppendCertsFromPEM(text) {
			return errors.New("it has no certificate")
		}
		a.client = &http.Client{Timeout: testTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authorities}}}
		return a.try(http.MethodGet, "/readyz", nil, nil)
	})
	return a
}

// try sends a request as the administrator. body and into may be nil.
func (a *apiServer) try(method, path string, body, into any) error {
	var data []byte
	if body != nil {
		var err error
		if data, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, "https://"+a.address+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	switch answer, err := io.ReadAll(response.Body); {
	case err != nil, response.StatusCode > 299:
		return errors.Join(err, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer))
	case into != nil:
		return json.Unmarshal(answer, into)
	}
	return nil
}

func (a *apiServer) do(t *testing.T, method, path string, body, into any) {
	t.Helper()
	if err := a.try(method, path, body, into); err != nil {
		t.Fatal(err)
	}
}

// object is any JSON object.
type object = map[string]any

// namespace is a namespace that only admits restricted Pods.
type namespace struct {
	*apiServer
	name       string
	core, apps string // the paths of these groups, with a slash at the end
}

func (a *apiServer) newNamespace(t *testing.T, name string) *namespace {
	t.Helper()
	n := &namespace{a, name, "/api/v1/namespaces/" + name + "/", "/apis/apps/v1/namespaces/" + name + "/"}
	labels := object{"pod-security.kubernetes.io/enforce": "restricted"}
	a.do(t, http.MethodPost, "/api/v1/namespaces", object{"metadata": object{"name": name, "labels": labels}}, nil)
	a.do(t, http.MethodPost, n.core+"serviceaccounts", object{"metadata": object{"name": "default"}}, nil)
	return n
}

// define adds a kind of the Prometheus Operator, without its schema.
func (a *apiServer) define(t *testing.T, kind, plural string) {
	t.Helper()
	const group = "monitoring.coreos.com"
	schema := object{"openAPIV3Schema": object{"type": "object", "x-kubernetes-preserve-unknown-fields": true}}
	a.do(t, http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", object{
		"metadata": object{"name": plural + "." + group},
		"spec": object{"group": group, "scope": "Namespaced", "names": object{"kind": kind, "plural": plural},
			"versions": []object{{"name": "v1", "served": true, "storage": true, "schema": schema}}},
	}, nil)
	until(t, kind+" is served", func() error { return a.try(http.MethodGet, "/apis/"+group+"/v1/"+plural, nil, nil) })
}
