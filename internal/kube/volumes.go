package kube

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
)

// This file enlarges the servers' volumes. Kubernetes refuses a change of a StatefulSet's claim template, so each claim begins with the
// size of the installation.

// Quantity is a size as Kubernetes writes it, such as 8Gi. Its zero value is 0 bytes.
type Quantity struct {
	text  string
	bytes float64
}

var quantityUnits = map[string]float64{
	"": 1, "m": 1e-3, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50,
}

// ParseQuantity reads a positive size.
func ParseQuantity(text string) (Quantity, error) {
	number := strings.TrimRight(text, "mkKMGTPi")
	value, err := strconv.ParseFloat(number, 64)
	if value *= quantityUnits[text[len(number):]]; err != nil || !(value > 0) || math.IsInf(value, 0) {
		return Quantity{}, fmt.Errorf("%.40q is no size such as 8Gi", text)
	}
	return Quantity{text, value}, nil
}

// holds reports whether a size from the API server is at least q.
func (q Quantity) holds(text string) bool {
	other, err := ParseQuantity(text)
	return err == nil && other.bytes >= q.bytes
}

// enlargeVolumes asks for VolumeSize in the claims of all Pods that exist, and returns the first refusal. It does not wait for the volumes
// to grow, because some only do when their Pod restarts.
func (s *Scaler) enlargeVolumes(ctx context.Context, pods []pod) (first error) {
	if s.VolumeSize.bytes == 0 {
		return nil
	}
	enlarged := map[string]bool{}
	for _, p := range pods {
		var err error
		if p.uid != "" && !s.enlarged[p.uid] {
			err = s.enlarge(ctx, "data-"+p.name)
		}
		if enlarged[p.uid] = err == nil; first == nil {
			first = err
		}
	}
	s.enlarged = enlarged
	return first
}

func (s *Scaler) enlarge(ctx context.Context, name string) error {
	type amounts struct{ Storage string }
	var claim struct {
		Spec   struct{ Resources struct{ Requests amounts } }
		Status struct {
			Phase    string
			Capacity amounts
		}
	}
	path := "persistentvolumeclaims/" + name
	if err := s.API.exchange(ctx, http.MethodGet, core, path, nil, &claim); err != nil {
		return err
	}
	before := claim.Spec.Resources.Requests.Storage
	switch {
	case s.VolumeSize.holds(before):
		return nil
	case claim.Status.Phase != "Bound":
		return fmt.Errorf("the claim %s has no volume yet: see kubectl describe pvc %[1]s", name)
	}
	patch := object{"spec": object{"resources": object{"requests": object{"storage": s.VolumeSize.text}}}}
	switch err := s.API.exchange(ctx, http.MethodPatch, core, path, patch, &struct{}{}); {
	case err == nil:
		s.Log.Info("a claim is enlarged", "name", name, "before", before, "after", s.VolumeSize.text)
	case !s.VolumeSize.holds(claim.Status.Capacity.Storage): // a volume may be larger than its claim
		return fmt.Errorf("the claim %s cannot grow from %s to %s (%w): set allowVolumeExpansion in its StorageClass, or roll back",
			name, before, s.VolumeSize.text, err)
	}
	return nil
}
