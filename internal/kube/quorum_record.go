package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

const (
	// settingsKey is the key of the settingsHistory in a quorum's record. The servers' readiness probe looks for it, too.
	settingsKey = "settings"
	// maxQuarantine exceeds the quarantine of any valid configuration.
	maxQuarantine = 2 * time.Hour
)

// settingsHistory has each config.SettingsHash that a quorum's servers may have, with the time for which its locks can last.
type settingsHistory map[string]time.Duration

func parseHistory(text string) (history settingsHistory, ok bool) {
	if json.Unmarshal([]byte(text), &history) != nil || len(history) == 0 {
		return nil, false
	}
	for _, quarantine := range history {
		if quarantine < 0 || quarantine > maxQuarantine {
			return nil, false
		}
	}
	return history, true
}

// data returns the field data of the record.
func (h settingsHistory) data() object {
	text, _ := json.Marshal(h) // strings and numbers cannot fail
	return object{settingsKey: string(text)}
}

// quarantineBefore returns how long locks of other settings than hash can last.
func (h settingsHistory) quarantineBefore(hash string) (longest time.Duration) {
	for other, quarantine := range h {
		if other != hash {
			longest = max(longest, quarantine)
		}
	}
	return longest
}

// quorumRecord is the ConfigMap that says that a quorum has been initialised. It has no owner and none of the release's labels, so neither
// Helm nor a tool that prunes deletes it.
type quorumRecord struct {
	api  *Namespace
	name string
	// initial is what Create stores.
	initial settingsHistory
}

func (r quorumRecord) path() string { return "configmaps/" + url.PathEscape(r.name) }

// read returns nil and no error only if the API server says that there is no record.
func (r quorumRecord) read(ctx context.Context) (settingsHistory, error) {
	var found struct{ Data map[string]string }
	err := r.api.exchange(ctx, http.MethodGet, core, r.path(), nil, &found)
	if isNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	history, ok := parseHistory(found.Data[settingsKey])
	if !ok {
		return nil, fmt.Errorf("the ConfigMap %s is damaged: delete it while the quorum works, and it is written anew", r.name)
	}
	return history, nil
}

// Exists implements voting.InitRecord.
func (r quorumRecord) Exists(ctx context.Context) (bool, error) {
	history, err := r.read(ctx)
	return history != nil, err
}

// Create implements voting.InitRecord.
func (r quorumRecord) Create(ctx context.Context) error {
	const purpose = "A quorum of Ringmain has been initialised. While this exists, that is not repeated, even if its servers are empty."
	metadata := object{"name": r.name, "annotations": object{"kubernetes.io/description": purpose}}
	return r.api.exchange(ctx, http.MethodPost, core, "configmaps", object{"metadata": metadata, "data": r.initial.data()}, &struct{}{})
}

func (r quorumRecord) store(ctx context.Context, history settingsHistory) error {
	return r.api.exchange(ctx, http.MethodPatch, core, r.path(), object{"data": history.data()}, &struct{}{})
}
