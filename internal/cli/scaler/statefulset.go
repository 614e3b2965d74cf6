package scaler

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
)

const (
	// AccountFolder is where Kubernetes mounts the credentials of a Pod's service account.
	AccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount"
	// maxAnswer is the size of the largest response of the API server, in bytes.
	maxAnswer = 1 << 20
)

// StatefulSet has the requests about a StatefulSet and its Pods. So few do not justify the size of client-go.
type StatefulSet struct {
	Name string
	// url is that of the StatefulSet, and pods that of the namespace's Pods, with a slash at the end.
	url, pods string
	tokenFile string
	client    *http.Client
}

// size has the fields of an autoscaling/v1 Scale that matter here.
type size struct {
	Metadata struct {
		ResourceVersion string `json:"resourceVersion"`
	} `json:"metadata"`
	Spec struct {
		Replicas int `json:"replicas"`
	} `json:"spec"`
}

// InCluster returns a StatefulSet in the namespace of this Pod. account is normally AccountFolder. It connects to nothing.
func InCluster(name, account string) (*StatefulSet, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: run this command in a Pod")
	}
	namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("%w: set automountServiceAccountToken in the Pod", err)
	}
	authorities, caFile := x509.NewCertPool(), filepath.Join(account, "ca.crt")
	if pem, err := os.ReadFile(caFile); err != nil || !authorities.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate: set automountServiceAccountToken in the Pod", caFile)
	}
	server := "https://" + net.JoinHostPort(host, port)
	within := "/namespaces/" + url.PathEscape(strings.TrimSpace(string(namespace)))
	return &StatefulSet{
		Name: name, tokenFile: filepath.Join(account, "token"),
		url:    server + "/apis/apps/v1" + within + "/statefulsets/" + url.PathEscape(name),
		pods:   server + "/api/v1" + within + "/pods/",
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authorities}}},
	}, nil
}

func (s *StatefulSet) read(ctx context.Context) (size, error) {
	var present size
	err := s.exchange(ctx, http.MethodGet, s.url+"/scale", nil, &present)
	return present, err
}

// resize fails if the StatefulSet has changed since read returned from.
func (s *StatefulSet) resize(ctx context.Context, from size, replicas int) error {
	from.Spec.Replicas = replicas
	return s.exchange(ctx, http.MethodPatch, s.url+"/scale", from, &from)
}

// refusal is an answer of the API server that reports no success.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return r.text }

// exchange sends body, unless it is nil, and decodes the answer. If the API server has answered, an error is a *refusal.
func (s *StatefulSet) exchange(ctx context.Context, method, address string, body, answer any) error {
	token, err := os.ReadFile(s.tokenFile) // each time, because the kubelet renews it
	if err != nil {
		return err
	}
	var data []byte
	if body != nil {
		if data, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := s.client.Do(request)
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
	return &refusal{response.StatusCode, fmt.Sprintf("StatefulSet %s: the API server answers %s with status %d: %.300s",
		s.Name, method, response.StatusCode, failure.Message)}
}
