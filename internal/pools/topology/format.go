package topology

import (
	"encoding/json"
	"fmt"
)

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

// markerText returns the value of a server's MarkerKey, or "". It returns an error if the server is in a later format, so that the
// Controller neither uses nor empties it.
func (c *Controller) markerText(server int) (string, error) {
	text, err := c.callString(server, c.set.Refuge, "GET", MarkerKey)
	if err != nil || text == "" || IsMarker(text, c.set.Pool) {
		return text, err
	}
	stated, err := c.callString(server, c.set.Refuge, "GET", FormatKey)
	if err != nil {
		return "", err
	}
	var s Statement
	if json.Unmarshal([]byte(stated), &s) == nil && s.Format > Format {
		return "", fmt.Errorf("its data has format %d, and this release only knows format %d: run Ringmain %.40q or later", s.Format, Format, s.Release)
	}
	return text, nil
}
