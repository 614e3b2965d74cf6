package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestRestoreNamesTheWrongClockOfItsOwnMachine(t *testing.T) {
	for proxyAhead, want := range map[time.Duration]string{0: "", -time.Hour: "ahead of the proxy's", time.Hour: "behind the proxy's"} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(proxyAhead).UTC().Format(http.TimeFormat))
		}))
		var out strings.Builder
		r := &restore{flags: NewFlags(restoreCommand, &out, io.Discard), operator: &operator{address: proxy.Listener.Addr().String()}}
		r.warnOfClocks(t.Context())
		proxy.Close()
		if got := out.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("the proxy is %v ahead: %q", proxyAhead, got)
		}
	}
}
