package coordination

import (
	"encoding/json"
	"slices"
	"strings"

	"ringmain/internal/state"
)

// moves.keep_data is stored as a suffix of the fingerprints. That is a frozen spelling: a coordinator that overlooked the setting during
// an upgrade would empty the server.

// keepsSuffix follows the list of a member with the setting, and the standing list while Files.KeepsData is set.
const keepsSuffix = " keep_data="

// filesText is Files without its methods for JSON.
type filesText Files

// MarshalJSON implements json.Marshaler.
func (f *Files) MarshalJSON() ([]byte, error) {
	text := filesText(*f)
	text.Members = slices.Clone(f.Members)
	for i, m := range text.Members {
		if m.KeepData != "" {
			text.Members[i].List += keepsSuffix + string(m.KeepData)
		}
	}
	if f.Goal != nil && f.KeepsData {
		text.Standing = []string{state.Fingerprint(f.Goal.Layout()) + keepsSuffix}
	}
	return json.Marshal(text)
}

// UnmarshalJSON implements json.Unmarshaler. If the text lacks the goal, its list stays an edit, on which the members can agree again.
func (f *Files) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, (*filesText)(f)); err != nil {
		return err
	}
	for i, m := range f.Members {
		list, addresses, _ := strings.Cut(m.List, keepsSuffix)
		f.Members[i].List, f.Members[i].KeepData = list, state.Addresses(addresses)
	}
	if f.Goal != nil && len(f.Standing) == 1 {
		f.Standing[0], f.KeepsData = strings.CutSuffix(f.Standing[0], keepsSuffix)
	}
	return nil
}

// EnterKeepData records the setting of a member that has entered its file.
func (f *Files) EnterKeepData(incarnation string, addresses state.Addresses) {
	if i := f.index(incarnation); i >= 0 {
		f.Members[i].KeepData = addresses
	}
}

// KeepData returns the addresses that any present member has in its setting.
func (f *Files) KeepData() state.Addresses {
	var all []string
	for i, m := range f.Members {
		if m.KeepData != "" && !m.Gone && f.latest(m.Name) == i {
			all = append(all, m.KeepData.List()...)
		}
	}
	return state.NewAddresses(all...)
}

// WithoutKeepData returns the names of the live members whose setting lacks an address of KeepData. live is as for Judge.
func (f *Files) WithoutKeepData(live []string) (names []string) {
	all := f.KeepData()
	for _, m := range f.Members {
		isLacking := func(address string) bool { return !slices.Contains(m.KeepData.List(), address) }
		if slices.ContainsFunc(all.List(), isLacking) && slices.Contains(live, m.Incarnation) {
			names = append(names, m.Name)
		}
	}
	return names
}
