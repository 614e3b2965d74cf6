package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"ringmain/internal/backup"
	"ringmain/internal/config"
)

func TestBackupIsRecordedWithTheQuorumThatItLacks(t *testing.T) {
	recorded := make(chan url.Values, 1)
	routes := http.NewServeMux()
	routes.HandleFunc("GET /api/quorums", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"quorums": [{"name": "safe", "has_numbers": true}, {"name": "locks"}]}`)
	})
	routes.HandleFunc("POST /api/pools/main/backups", func(_ http.ResponseWriter, r *http.Request) { recorded <- r.URL.Query() })
	routes.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error": "no such route"}`, http.StatusNotFound)
	})
	proxy := httptest.NewServer(routes)
	defer proxy.Close()
	configure(t, proxy.Listener.Addr().String(), "")
	for want, saved := range map[string][]backup.SavedQuorum{"safe": nil, "": {{Name: "safe"}}} {
		var stderr strings.Builder
		flags := NewFlags(backupCommand, io.Discard, &stderr)
		source, regular := flags.Config(), addRegularFlags(flags)
		flags.Parse([]string{"--config", "config.yaml"})
		regular.recordSuccess(t.Context(), source, "main", &backup.Added{Manifest: &backup.Manifest{Pool: "main", Quorums: saved}})
		select {
		case query := <-recorded:
			if query.Get("lacks_quorum") != want || strings.Contains(stderr.String(), "is left out") != (want != "") {
				t.Errorf("the record is %v, want %q\n%s", query, want, &stderr)
			}
		default:
			t.Errorf("the backup is not recorded: %s", &stderr)
		}
	}
}

func TestOnlyAQuorumWithoutNumbersIsOptionalInABackup(t *testing.T) {
	for patterns, want := range map[string]bool{
		"counters: [{keys: 'n:*', quorum: safe}]":            false,
		"locks: [{keys: 'l:*', quorum: safe}]":               false,
		"locks: [{keys: 'l:*', quorum: safe, fencing: off}]": true,
	} {
		cfg, err := config.Parse("c.yaml", []byte("pools: {main: {nodes: ['127.0.0.1:1']}}\nquorums: {safe: {nodes: ['127.0.0.1:2']}}\n"+patterns))
		if err != nil {
			t.Fatal(err)
		}
		if got := jobForQuorums(cfg).Quorums[0].IsOptional; got != want {
			t.Errorf("%s: optional is %v", patterns, got)
		}
	}
}
