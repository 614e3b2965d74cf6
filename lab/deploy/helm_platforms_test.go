package deploy

import (
	"net/http"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
)

// openShiftID is the first of the user and group ids that OpenShift could give to a namespace.
const openShiftID = 1000680000

// admitAsOpenShift does what OpenShift's policy restricted-v2 does about ids: it rejects those of the Pod, and sets its own.
func admitAsOpenShift(t *testing.T, pod *corev1.PodTemplateSpec) {
	t.Helper()
	id, rootGroup := int64(openShiftID), int64(0)
	s := pod.Spec.SecurityContext
	if s.RunAsUser != nil || s.RunAsGroup != nil || s.FSGroup != nil || len(s.SupplementalGroups) > 0 {
		t.Errorf("%s has a fixed id: %v", pod.Name, s)
	}
	s.FSGroup = &id
	for _, boxes := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for _, box := range boxes {
			s := box.SecurityContext
			if s.RunAsUser != nil || s.RunAsGroup != nil {
				t.Errorf("%s of %s has a fixed id: %v", box.Name, pod.Name, s)
			}
			s.RunAsUser, s.RunAsGroup = &id, &rootGroup
		}
	}
}

// privateCA creates the Secret tls, with a new CA and a certificate for clients. It returns the files for a server.
func (n *namespace) privateCA(t *testing.T) (files redistest.TLSFiles) {
	t.Helper()
	ca, err := certtest.NewAuthority("private")
	if err != nil {
		t.Fatal(err)
	}
	issued, err := ca.Issue("redis", 20*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	data := map[string][]byte{"ca.crt": ca.PEM(), "tls.crt": issued.Cert, "tls.key": issued.Key}
	n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": "tls"}, "data": data}, nil)
	if files.CA, err = ca.Write(t.TempDir(), "ca"); err != nil {
		t.Fatal(err)
	}
	if files.Cert, files.Key, err = issued.Write(t.TempDir(), "redis"); err != nil {
		t.Fatal(err)
	}
	return files
}
