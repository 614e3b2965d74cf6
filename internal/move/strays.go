package move

import (
	"slices"
	"strings"
)

// The Changes of the work on strays, which is on the Board like a move.
const (
	CountStrays  = "count strays"
	RehomeStrays = "bring strays home"
	DeleteStrays = "delete strays"
	CheckFiles   = "check a restore"
	RestoreFiles = "restore"
)

// IsAboutStrays reports whether the status is of the work on strays, which changes no layout.
func (s *Status) IsAboutStrays() bool {
	return s.OnlyCounts() || s.Change == RehomeStrays || s.Change == DeleteStrays || s.Change == RestoreFiles
}

// OnlyCounts reports whether the status is of a preview.
func (s *Status) OnlyCounts() bool { return s.Change == CountStrays || s.Change == CheckFiles }

// Strays says what has become of the strays of a pool, or in a preview what would. It has names of keys, so only readers with the
// token may get it.
type Strays struct {
	// Sources has the servers that were searched, those with newer records first.
	Sources []StraySource `json:"sources"`
	Homes   []StrayHome   `json:"homes,omitempty"`
	// Unsearched has the nodes that are out.
	Unsearched []string `json:"unsearched,omitempty"`
	// LeftOut has clauses about what a restore does not copy, up to maxLeftOut.
	LeftOut []string `json:"left_out,omitempty"`
	// Clocks has the nodes whose clocks a restore has made up for.
	Clocks []NodeClock `json:"clocks,omitempty"`
	// Withdrawn is the whole answer if an operator has taken back the earlier orders.
	Withdrawn bool `json:"withdrawn,omitempty"`
}

// StraySource counts the strays of one server.
type StraySource struct {
	// Node is the address or the name of the file if the server is Outside of the pool. Such a server keeps all its keys.
	Node    string `json:"node"`
	Outside bool   `json:"outside,omitempty"`
	// Keys is the number of strays. When they go home, it is the sum of the next five. A deletion spares the Waiting ones.
	Keys int64 `json:"keys"`
	// Copied strays were missing at home, and Equal ones were there with the same value. Conflicts were there with another value,
	// and the home of Waiting ones is out. The last two kinds stay.
	Copied    int64 `json:"copied"`
	Equal     int64 `json:"equal"`
	Conflicts int64 `json:"conflicts"`
	Waiting   int64 `json:"waiting"`
	// Spared strays stay, too, because a script may use them where they are.
	Spared int64 `json:"spared,omitempty"`
	// Examples has the beginnings of a few conflicts, or of a few strays that are deleted.
	Examples []string `json:"examples,omitempty"`
}

// StrayHome counts the strays that are copied to a server, or that wait for it if it is Out.
type StrayHome struct {
	Node string `json:"node"`
	Keys int64  `json:"keys"`
	Out  bool   `json:"out,omitempty"`
	// Bytes estimates the memory of the keys that are copied. Room is how many bytes the server can take, or nil if that is not known.
	// Only the preview of a restore has them.
	Bytes int64  `json:"bytes,omitempty"`
	Room  *int64 `json:"room,omitempty"`
	// Fit is nil without Room.
	Fit *Fit `json:"fit,omitempty"`
}

// A fleet passes Strays through its store, so the examples are few and short.
const (
	examplesPerSource = 3
	maxExamples       = 30
	exampleBytes      = 64
	maxLeftOut        = 10
)

// AddExample adds a key to the examples of the source with this index, unless there are enough.
func (s *Strays) AddExample(source int, key string) {
	examples := &s.Sources[source].Examples
	if len(*examples) == examplesPerSource {
		return
	}
	all := 0
	for i := range s.Sources {
		all += len(s.Sources[i].Examples)
	}
	shown := strings.ToValidUTF8(key[:min(len(key), exampleBytes)], "?")
	if all < maxExamples && !slices.Contains(*examples, shown) {
		*examples = append(*examples, shown)
	}
}

// leaveOut adds a clause to LeftOut, unless it has that.
func (s *Strays) leaveOut(clause string) {
	switch {
	case slices.Contains(s.LeftOut, clause):
	case len(s.LeftOut) < maxLeftOut:
		s.LeftOut = append(s.LeftOut, clause)
	default:
		s.LeftOut[maxLeftOut-1] = "more of the same kinds"
	}
}

// Add adds the report about further sources. Of two figures for the room of a home, the later one counts.
func (s *Strays) Add(more *Strays) {
	s.Sources = append(s.Sources, more.Sources...)
	if more.Clocks != nil {
		s.Clocks = more.Clocks
	}
	for _, clause := range more.LeftOut {
		s.leaveOut(clause)
	}
	for _, home := range more.Homes {
		k := slices.IndexFunc(s.Homes, func(known StrayHome) bool { return known.Node == home.Node })
		if k < 0 {
			s.Homes = append(s.Homes, home)
			continue
		}
		sum := &s.Homes[k]
		sum.Keys += home.Keys
		sum.Bytes += home.Bytes
		sum.Out = sum.Out || home.Out
		sum.Room = home.Room
		if sum.Fit == nil || home.Fit == nil {
			sum.Fit = nil
			continue
		}
		fit := *home.Fit
		fit.All += sum.Fit.All
		fit.Held += sum.Fit.Held
		fit.Largest = max(fit.Largest, sum.Fit.Largest)
		sum.Fit = &fit
	}
}

// Total returns the sums of all sources.
func (s *Strays) Total() (sum StraySource) {
	for _, one := range s.Sources {
		sum.Keys += one.Keys
		sum.Copied += one.Copied
		sum.Equal += one.Equal
		sum.Conflicts += one.Conflicts
		sum.Waiting += one.Waiting
		sum.Spared += one.Spared
		sum.Examples = append(sum.Examples, one.Examples...)
	}
	return sum
}
