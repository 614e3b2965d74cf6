package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"ringmain/internal/config"
)

const (
	// AccountFolder is where Kubernetes mounts the credentials of a Pod's service account.
	AccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount"
	// maxAnswer is the size of the largest response of the API server, in bytes.
	maxAnswer = 1 << 20
)

// Namespace sends requests about a namespace to the API server. So few do not justify the size of client-go. Any goroutine may use it.
type Namespace struct {
	Name string
	// server is the URL of the API server, without a path.
	server, tokenFile string
	client            *http.Client
}

// InCluster returns the namespace of this Pod. account is normally AccountFolder. It connects to nothing.
func InCluster(account string) (*Namespace, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: run this command in a Pod")
	}
	namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("%w: set automountServiceAccountToken in the Pod", err)
	}
	authorities, caFile := x509.NewCertPool(), filepath.Join(account, "ca.crt")
	data, err := os.ReadFile(caFile)
	pem := config.PlainText(data)
	if damage := config.CheckPEM(pem); damage != nil {
		return nil, fmt.Errorf("%s %w", caFile, damage)
	}
	if err != nil || !authorities.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("%s has no certificate: set automountServiceAccountToken in the Pod", caFile)
	}
	return &Namespace{
		Name: strings.TrimSpace(string(namespace)), server: "https://" + net.JoinHostPort(host, port), tokenFile: filepath.Join(account, "token"),
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authorities}}},
	}, nil
}

// The groups of the API.
const (
	core      = "/api/v1"
	apps      = "/apis/apps/v1"
	discovery = "/apis/discovery.k8s.io/v1"
)

// object is a JSON object in a request.
type object = map[string]any

// refusal is an answer of the API server that reports no success.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return r.text }

// isNotFound reports whether the API server has no such object.
func isNotFound(err error) bool {
	refused, ok := errors.AsType[*refusal](err)
	return ok && refused.status == http.StatusNotFound
}

// exchange sends body, unless it is nil, and decodes the answer. path is below the namespace, such as pods/NAME.
// If the API server has answered, an error is a *refusal.
func (n *Namespace) exchange(ctx context.Context, method, group, path string, body, answer any) error {
	token, err := os.ReadFile(n.tokenFile) // each time, because the kubelet renews it
	if err != nil {
		return err
	}
	var data []byte
	if body != nil {
		if data, err = json.Marshal(body); err != nil {
			return err
		}
	}
	address := n.server + group + "/namespaces/" + url.PathEscape(n.Name) + "/" + path
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := n.client.Do(request)
	if err != nil {
		return fmt.Errorf("the API server does not answer (%w): check that this Pod may reach it", errors.Unwrap(err))
	}
	defer func() { _ = response.Body.Close() }()
	data, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err == nil && response.StatusCode/100 == 2 && json.Unmarshal(data, answer) == nil {
		return nil
	}
	var failure struct{ Message string }
	_ = json.Unmarshal(data, &failure) // otherwise, the status must do
	return &refusal{response.StatusCode, fmt.Sprintf("%s: the API server answers %s with status %d: %.300s",
		path, method, response.StatusCode, failure.Message)}
}
