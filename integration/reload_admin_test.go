package integration

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// The request for the reload arrives at the address that the reload removes. The operator still gets the response.
func TestReloadMovesTheHTTPServers(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	succeed(t, os.WriteFile(token, []byte("a-token\n"), 0o600))
	text := func(address, probes string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: '%s', probe_address: '%s', token_file: '%s'}\npools: {main: {embedded: 1}}\n", address, probes, token)
	}
	r := startReloadable(t, text("127.0.0.1:0", "127.0.0.1:0"))
	before := r.app.AdminAddresses()
	r.text = text("localhost:0", "127.0.0.1:0")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+before[0]+"/api/reload", nil)
	succeed(t, err)
	request.Header.Set("Authorization", "Bearer a-token")
	response, err := http.DefaultClient.Do(request)
	succeed(t, err)
	body, err := io.ReadAll(response.Body)
	succeed(t, err)
	succeed(t, response.Body.Close())
	if response.StatusCode != http.StatusOK || !strings.Contains(string(body), "admin.address") {
		t.Errorf("%s %s", response.Status, body)
	}
	after := r.app.AdminAddresses()
	if after[0] == before[0] || after[1] != before[1] {
		t.Errorf("the addresses were %q, and are now %q", before, after)
	}
	lives := func(address string) bool {
		response, err := http.Get("http://" + address + "/livez")
		if err != nil {
			return false
		}
		return response.StatusCode == http.StatusOK && response.Body.Close() == nil
	}
	eventually(t, "the earlier address is closed", func() bool { return !lives(before[0]) })
	if !lives(after[0]) || !lives(after[1]) {
		t.Error("an HTTP server does not respond")
	}

	r.refuses(text(r.addr, "127.0.0.1:0")) // clients use this address
	r.reload(text("", ""))
	eventually(t, "all HTTP servers are closed", func() bool { return !slices.ContainsFunc(after, lives) })
}

func TestChangedTokenFileHoldsAtOnce(t *testing.T) {
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	succeed(t, os.WriteFile(token, []byte("first\n"), 0o600))
	r := startReloadable(t, "listeners: ['127.0.0.1:0']\nadmin: {address: '127.0.0.1:0', token_file: '"+token+"'}\npools: {main: {embedded: 1}}\n")
	r.awaitPage(t, "/api/stats", `"token_file":"`+token+`"`)
	accepts := func(text string) bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+r.app.AdminAddresses()[0]+"/api/reload", nil)
		succeed(t, err)
		request.Header.Set("Authorization", "Bearer "+text)
		response, err := http.DefaultClient.Do(request)
		succeed(t, err)
		succeed(t, response.Body.Close())
		return response.StatusCode != http.StatusUnauthorized
	}
	for _, step := range []struct{ file, refused, accepted string }{
		{"second\n", "first", "second"}, {"", "", "second"}, {"not valid", "not valid", "second"}, {"third", "second", "third"},
	} {
		succeed(t, os.WriteFile(token, []byte(step.file), 0o600))
		if accepts(step.refused) || !accepts(step.accepted) {
			t.Errorf("with %q in the file, the token is not %q", step.file, step.accepted)
		}
	}
}
