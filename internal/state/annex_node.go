package state

import (
	"encoding/base64"
	"encoding/json"
	"time"

	"ringmain/internal/state/traits"
)

// nodeAnnex has the fields of a Replication that a marker has as a word of its Annex, which is a frozen spelling.
// Plans have them in place.
type nodeAnnex struct {
	Audits      map[string]Audit     `json:"audits,omitempty"`      // by address
	Conditions  map[string]Condition `json:"conditions,omitempty"`  // likewise
	Setbacks    map[string]Setbacks  `json:"setbacks,omitempty"`    // likewise
	Unconnected map[string]Condition `json:"unconnected,omitempty"` // likewise
	Memory      traits.Memory        `json:"memory,omitzero"`
	BusyAfter   time.Duration        `json:"busy_after,omitempty"`
	Setups      []Setup              `json:"setups,omitempty"`
	Settings    []string             `json:"settings,omitempty"`
	History     *History             `json:"past,omitempty"`
}

// splitAnnex returns a copy of a record without these fields, and the fields as a word, or "" if all are zero. r may be nil.
func (r *Replication) splitAnnex() (rest *Replication, word string) {
	if r == nil {
		return nil, ""
	}
	rest = r.Clone()
	rest.Memory = traits.Memory{}
	rest.BusyAfter = 0
	rest.Setups = nil
	rest.Settings = nil
	rest.History = nil
	a := nodeAnnex{
		Audits: map[string]Audit{}, Conditions: map[string]Condition{}, Setbacks: map[string]Setbacks{}, Unconnected: map[string]Condition{},
		Memory: r.Memory, BusyAfter: r.BusyAfter, Setups: r.Setups, Settings: r.Settings, History: r.History,
	}
	for k, entry := range r.Replicas {
		if entry.Audit != (Audit{}) {
			a.Audits[entry.Address] = entry.Audit
			rest.Replicas[k].Audit = Audit{}
		}
		if entry.Condition != (Condition{}) {
			a.Conditions[entry.Address] = entry.Condition
			rest.Replicas[k].Condition = Condition{}
		}
		if entry.Unconnected != (Condition{}) {
			a.Unconnected[entry.Address] = entry.Unconnected
			rest.Replicas[k].Unconnected = Condition{}
		}
		if entry.Setbacks != (Setbacks{}) {
			a.Setbacks[entry.Address] = entry.Setbacks
			rest.Replicas[k].Setbacks = Setbacks{}
		}
	}
	text, err := json.Marshal(a)
	if err != nil {
		panic(err) // cannot happen: it has only strings and numbers
	}
	if string(text) == "{}" {
		return rest, ""
	}
	return rest, base64.RawURLEncoding.EncodeToString(text)
}

// joinAnnex undoes splitAnnex in a record that has just been parsed, and reports whether the word is valid. r may be nil.
func (r *Replication) joinAnnex(word string) bool {
	if r == nil || word == "" {
		return true
	}
	var a nodeAnnex
	text, err := base64.RawURLEncoding.DecodeString(word)
	if err != nil || json.Unmarshal(text, &a) != nil || len(a.Setups) > MaxRecordedReplicas || !a.History.isBounded() {
		return false
	}
	r.Memory = a.Memory
	r.BusyAfter = a.BusyAfter
	r.Setups = a.Setups
	r.Settings = a.Settings
	r.History = a.History
	for k, entry := range r.Replicas {
		r.Replicas[k].Audit = a.Audits[entry.Address]
		r.Replicas[k].Condition = a.Conditions[entry.Address]
		r.Replicas[k].Setbacks = a.Setbacks[entry.Address]
		r.Replicas[k].Unconnected = a.Unconnected[entry.Address]
	}
	return true
}
