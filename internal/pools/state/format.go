package state

// Format is the latest version of all that this release stores about a pool: markers, plans and registers. 1 is the format of 0.3.0, and
// of all that states no version. A pool only gets a higher one when it uses a feature that the former format cannot describe.
const Format = 2

// FormatKey is the key beside the marker in which a pool states a format above 2, as a Statement. Servers in format 1 must not have it:
// 0.3.0 would count it as a client's key, in DBSIZE and when it decides whether a server is empty. Format 2, that of a pool with
// replicas, needs none, because each release that reads the key knows it. A higher format must also have a marker that readMarker refuses.
const FormatKey = "__ringmain:format"

// Statement says which format a pool has, or up to which one a member of a fleet can work. Later releases may add fields.
type Statement struct {
	Format int `json:"format"`
	// Release is the version of the program that has written the Statement.
	Release string `json:"release"`
}
