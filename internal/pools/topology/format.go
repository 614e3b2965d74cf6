package topology

import (
	"encoding/json"
	"fmt"

	"ringmain/internal/pools/state"
)

// markerText returns the value of a server's MarkerKey, or "". It returns an error if the server is in a later format, so that the
// Controller neither uses nor empties it.
func (c *Controller) markerText(server int) (string, error) {
	text, err := c.callString(server, c.set.Refuge, "GET", state.MarkerKey)
	if err != nil || text == "" || state.IsMarker(text, c.set.Pool) {
		return text, err
	}
	stated, err := c.callString(server, c.set.Refuge, "GET", state.FormatKey)
	if err != nil {
		return "", err
	}
	var s state.Statement
	if json.Unmarshal([]byte(stated), &s) == nil && s.Format > state.Format {
		return "", fmt.Errorf("its data has format %d, and this release only knows format %d: run Ringmain %.40q or later", s.Format, state.Format, s.Release)
	}
	return text, nil
}
