package admin

import (
	"strings"
	"testing"

	"ringmain/internal/move"
)

func TestQueryOfRestoreIsChecked(t *testing.T) {
	valid := "address=127.0.0.1:1&password=secret&file=a.rdb&file=b.rdb&rate=5&preview=true&certificate=" + strings.Repeat("ab", 32)
	if r, err := readRestore(valid); err != nil || !r.Preview || r.Rate != 5 || len(r.Files.Names) != 2 {
		t.Errorf("got %+v, %v", r, err)
	}
	for _, query := range []string{
		"", valid + "a", valid + "&from=127.0.0.1:2", valid + "&file=", valid + "&%", valid + strings.Repeat("&file=c", move.MaxFiles),
		valid + "&file=" + strings.Repeat("c", move.MaxFileName+1), "rate=-1&" + valid, strings.Replace(valid, "password=secret&", "", 1),
	} {
		if _, err := readRestore(query); err == nil {
			t.Errorf("%.200q is accepted", query)
		}
	}
}
