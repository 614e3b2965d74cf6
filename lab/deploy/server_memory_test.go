package deploy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// optionsIn turns the arguments of redis-server into the names and values for redistest.Start.
func optionsIn(args []string) (options []string) {
	for _, option := range strings.Split(" "+strings.Join(args, " "), " --")[1:] {
		name, value, _ := strings.Cut(option, " ")
		options = append(options, name, value)
	}
	return options
}

// checkRoomForACopy checks that a limit in bytes holds a full server's data, its fork's and a replica's buffer, with a margin. The
// sizes are those that the running server reports.
func checkRoomForACopy(t *testing.T, s *redistest.Server, limit int64) {
	t.Helper()
	size := func(setting, after string) int64 {
		reply, err := s.Do("CONFIG", "GET", setting)
		_, text, _ := strings.Cut(strings.Trim(fmt.Sprint(reply), "[]"), after+" ")
		text, _, _ = strings.Cut(text, " ")
		n, _ := strconv.ParseInt(text, 10, 64)
		if n <= 0 {
			t.Fatalf("%s sets no limit: %v, %v", setting, reply, err)
		}
		return n
	}
	if needed := (2*size("maxmemory", "maxmemory") + size("client-output-buffer-limit", "slave")) * 5 / 4; limit < needed {
		t.Errorf("the server may use %d MiB, but can need %d", limit>>20, needed>>20)
	}
}

func TestChartGivesDurableServersRoomForACopy(t *testing.T) {
	for _, servers := range []string{`{}`, `{maxmemory: 12gb}`, `{maxmemory: 33mb, replicaBuffer: 1gb}`} {
		box := renderedSet(t, `{setup: durable, servers: `+servers+`}`, "servers-durable.yaml").Spec.Template.Spec.Containers[0]
		options := optionsIn(box.Args)
		at := slices.Index(options, "/data")
		server := redistest.Start(t, slices.Delete(options, at-1, at+1)...)
		checkRoomForACopy(t, server, box.Resources.Limits.Memory().Value())
		checkRoomForACopy(t, server, box.Resources.Requests.Memory().Value())
	}
}

func TestChartKeepsTheMemoryThatValuesName(t *testing.T) {
	for _, c := range []struct{ setup, servers, want string }{
		{"cache", `{}`, "384Mi 384Mi"},
		{"cache", `{maxmemory: 64mb}`, "384Mi 384Mi"},
		{"cache", `{maxmemory: 1gb, resources: {limits: {memory: 2Gi}}}`, "1536Mi 2Gi"},
		{"cache", `{maxmemory: 4gb}`, "6Gi 6Gi"},
		{"durable", `{resources: {limits: {memory: 512Mi}}}`, "512Mi 512Mi"},
		{"durable", `{resources: {limits: {memory: 1073741824}}}`, "960Mi 1073741824"},
		{"durable", `{resources: {requests: {memory: 300Mi}}}`, "300Mi 960Mi"},
		{"durable", `{resources: {requests: {memory: 2Gi}}}`, "2Gi 2Gi"},
		{"durable", `{resources: {limits: null}}`, "960Mi 0"},
		{"durable", `{resources: null}`, "0 0"},
	} {
		template := map[string]string{"cache": "servers.yaml", "durable": "servers-durable.yaml"}[c.setup]
		r := renderedSet(t, fmt.Sprintf(`{setup: %s, servers: %s}`, c.setup, c.servers), template).Spec.Template.Spec.Containers[0].Resources
		if got := r.Requests.Memory().String() + " " + r.Limits.Memory().String(); got != c.want {
			t.Errorf("%s with %s: got %s, want %s", c.setup, c.servers, got, c.want)
		}
	}
}
