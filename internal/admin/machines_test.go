package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestLastValidAnswerOfTheScalerHoldsForAWhile(t *testing.T) {
	var watch machineWatch
	ask := func(status int, body string) error {
		scaler := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		defer scaler.Close()
		return watch.ask(t.Context(), scaler.Listener.Addr().String())
	}
	if err := ask(http.StatusOK, `{"ringmain-0": "m1.example"}`); err != nil {
		t.Fatal(err)
	}
	for body, status := range map[string]int{
		`{}`:                          http.StatusNotFound,
		`[]`:                          http.StatusOK,
		`{"ringmain-0": "two words"}`: http.StatusOK,

		strings.Repeat(" ", maxMachines) + `{}`: http.StatusOK,
	} {
		if err := ask(status, body); err == nil || watch.at(time.Now())["ringmain-0"] != "m1.example" {
			t.Errorf("%.40q is accepted (%v)", body, err)
		}
	}
	if got := watch.at(time.Now().Add(machinesAge)); got != nil {
		t.Errorf("an old answer holds: %v", got)
	}
}
