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

// StatefulSet is the subresource "scale" of a StatefulSet. These two requests do not justify the size of client-go.
type StatefulSet struct {
	Name           string
	url, tokenFile string
	client         *http.Client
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
	return &StatefulSet{
		Name: name, tokenFile: filepath.Join(account, "token"),
		url: fmt.Sprintf("https://%s/apis/apps/v1/namespaces/%s/statefulsets/%s/scale",
			net.JoinHostPort(host, port), url.PathEscape(strings.TrimSpace(string(namespace))), url.PathEscape(name)),
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authorities}}},
	}, nil
}

func (s *StatefulSet) read(ctx context.Context) (size, error) {
	return s.exchange(ctx, http.MethodGet, nil)
}

// resize fails if the StatefulSet has changed since read returned from.
func (s *StatefulSet) resize(ctx context.Context, from size, replicas int) error {
	from.Spec.Replicas = replicas
	patch, err := json.Marshal(from)
	if err == nil {
		_, err = s.exchange(ctx, http.MethodPatch, patch)
	}
	return err
}

func (s *StatefulSet) exchange(ctx context.Context, method string, patch []byte) (size, error) {
	token, err := os.ReadFile(s.tokenFile) // each time, because the kubelet renews it
	if err != nil {
		return size{}, err
	}
	request, err := http.NewRequestWithContext(ctx, method, s.url, bytes.NewReader(patch))
	if err != nil {
		return size{}, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/merge-patch+json")
	response, err := s.client.Do(request)
	if err != nil {
		return size{}, fmt.Errorf("the API server does not answer (%w): check that this Pod may reach it", errors.Unwrap(err))
	}
	defer func() { _ = response.Body.Close() }()
	var answer struct {
		size
		Message string
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxAnswer)).Decode(&answer)
	if err != nil || response.StatusCode != http.StatusOK {
		return size{}, fmt.Errorf("StatefulSet %s: the API server answers %s with status %d: %.300s", s.Name, method, response.StatusCode, answer.Message)
	}
	return answer.size, nil
}
