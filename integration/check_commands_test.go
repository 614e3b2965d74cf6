package integration

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// A command that moves begin to use must also get into the check.
func TestCheckNoticesTheLackOfEachCommandThatAMoveSends(t *testing.T) {
	tier.Variant(t, "further moves")
	t.Parallel()
	s := startRedis(t, 2, "save", "3600 1")
	p := startSole(t, durablePool, nodesAt(s[0]))
	w, large := dial(t, p.Addr()), repeat(100<<10, "x")
	w.do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	for i := range 40 {
		value := fmt.Sprint(i, large)
		w.do("APPEND", "string", value)
		w.do("RPUSH", "list", value)
		w.do("SADD", "set", value)
		w.do("HSET", "hash", value, "v")
		w.do("ZADD", "sorted", "1", value)
		w.do("XADD", "stream", "*", "f", value)
	}
	w.do("SET", "small", "v", "EX", "600")
	w.do("EXPIRE", "list", "600")
	w.do("XGROUP", "CREATE", "stream", "g", "0")
	w.do("XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", "stream", ">")
	execute(t, s[0], "CONFIG", "RESETSTAT")
	p.change([]string{nodeAt("b", s[1], 1)})

	var sent []string
	for _, server := range s {
		stats := execute(t, server, "INFO", "commandstats").(string)
		for _, match := range regexp.MustCompile(`cmdstat_([^:]+):`).FindAllStringSubmatch(stats, -1) {
			sent = append(sent, match[1])
		}
	}
	if !slices.Contains(sent, "restore") || !slices.Contains(sent, "xclaim") {
		t.Fatalf("the move has only sent %v", sent)
	}
	// The test's own commands, those that no ACL can forbid, and those that have a substitute.
	spared := []string{"config|resetstat", "hello", "auth", "role", "hpttl", "spttl", "client|setinfo", "zrange"}
	sent = append(sent, "zscan") // the substitute of ZRANGE
	o := operatorWith(t, "topology: {sole_proxy: true}\n"+
		poolText("managed: true, auth: {username: app, password: secret}, health: {timeout: 10s}, nodes: ['%s']", s[0].Addr()))
	slices.Sort(sent)
	for _, command := range slices.Compact(sent) {
		if slices.Contains(spared, command) {
			continue
		}
		execute(t, s[0], "ACL", "SETUSER", "app", "reset", "on", ">secret", "~*", "&*", "+@all", "-"+command)
		out, _ := o.run("check", "--servers") // its exit code depends on the command
		name := strings.ToUpper(strings.ReplaceAll(command, "|", " "))
		if !regexp.MustCompile(`warning: .*\b` + name + `\b`).MatchString(out) {
			t.Errorf("no warning names %s:\n%s", name, out)
		}
	}
}
