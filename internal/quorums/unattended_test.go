package quorums

import (
	"context"
	"fmt"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

// stallingRecord delays the server's first write beyond the default of timeouts.connect.
type stallingRecord struct{ server *redistest.Server }

func (stallingRecord) Exists(context.Context) (bool, error) { return false, nil }

func (r stallingRecord) Create(context.Context) error {
	_, err := r.server.Do("CLIENT", "PAUSE", 1000, "WRITE")
	return err
}

func TestInitialisationOutlastsASlowDisk(t *testing.T) {
	server := redistest.Start(t, "appendonly", "yes", "appendfsync", "always")
	cfg, err := config.Parse("config.yaml", fmt.Appendf(nil,
		"pools: {main: {embedded: 1}}\nquorums: {safe: {nodes: [%q]}}\ncounters: [{keys: 'counter:*', quorum: safe}]\n", server.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Unattended("safe").Initialise(t.Context(), cfg, stallingRecord{server}); err != nil {
		t.Errorf("the only attempt that the record allows has failed: %v", err)
	}
}
