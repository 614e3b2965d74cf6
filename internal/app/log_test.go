package app

import (
	"bytes"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestLevelAndFormatOfTheLogCanChange(t *testing.T) {
	for _, test := range []struct {
		cfg  config.Log
		want string
	}{
		{config.Log{Level: "info", Format: "text"}, "level=INFO msg=i\nlevel=WARN msg=w\n"},
		{config.Log{Level: "debug", Format: "text"}, "level=DEBUG msg=d\nlevel=INFO msg=i\nlevel=WARN msg=w\n"},
		{config.Log{Level: "error", Format: "text"}, ""},
		{config.Log{Level: "warn", Format: "json"}, `"level":"WARN","msg":"w"}` + "\n"},
	} {
		var out bytes.Buffer
		l := NewLog(config.Log{Level: "error", Format: "json"}, &out)
		l.Use(test.cfg)
		l.Debug("d")
		l.Info("i")
		l.Warn("w")
		var got string
		for line := range strings.Lines(out.String()) { // each line begins with the time
			_, rest, _ := strings.Cut(line, map[string]string{"text": " ", "json": ","}[test.cfg.Format])
			got += rest
		}
		if got != test.want {
			t.Errorf("%+v: got %q, want %q", test.cfg, got, test.want)
		}
	}
}
