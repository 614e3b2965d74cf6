package proxy

import (
	"fmt"
	"strings"
	"testing"
)

func TestINFONamesServersThatDoNotAnswer(t *testing.T) {
	f := newPoolScene(t, 3)
	f.sends("INFO keyspace servers\r\n")
	text := "# Keyspace\r\ndb0:keys=5,expires=2,avg_ttl=1000\r\ndb1:keys=9,expires=0,avg_ttl=0\r\n"
	for i := range 2 {
		f.answers(i, fmt.Sprintf("$%d\r\n%s\r\n", len(text), text))
	}
	f.answers(2, "-LOADING Redis is loading the dataset in memory\r\n")
	got := f.client.takeOutput()
	for _, want := range []string{"servers:3\r\nservers_answering:2\r\nservers_not_answering:c\r\n", "db0:keys=10,expires=4,avg_ttl=1000\r\ndb1:keys=18,expires=0,avg_ttl=0\r\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("INFO lacks %q: %q", want, got)
		}
	}
	if strings.Contains(got, "# Memory") {
		t.Errorf("INFO has other sections than requested: %q", got)
	}
}
