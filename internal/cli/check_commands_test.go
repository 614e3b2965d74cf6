package cli

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// patient has settings of a pool whose timeouts suffice on a busy machine.
const patient = "health: {timeout: 10s}, timeouts: {connect: 10s, request: 10s}, "

// Kinds of pools, as the beginning of a file.
const (
	plainPool   = "pools: {main: {" + patient
	durablePool = "topology: {sole_proxy: true}\n" + plainPool + "managed: true, "
	cachePool   = "topology: {sole_proxy: true}\n" + plainPool + "on_node_down: reroute, "
	clusterPool = plainPool + "discovery: cluster, "
)

func TestCheckNamesRenamedAndForbiddenCommandsThatThePoolNeeds(t *testing.T) {
	tier.Long(t)
	for _, c := range []struct {
		pool, commands string
		code           int
		want           string
	}{
		{cachePool, "flushdb", ExitError, "lacks FLUSHDB, which this kind of pool needs"},
		{cachePool, "flushall", ExitError, "lacks FLUSHALL, which this kind of pool needs"},
		{cachePool, "flushdb multi", ExitError, "lacks FLUSHDB, which"},
		{cachePool, "flushdb exec discard", ExitError, "lacks FLUSHDB, which"},
		{durablePool, "flushall", ExitOK, "without FLUSHALL, ringmain adopt"},
		{durablePool, "bgsave", ExitOK, "without BGSAVE, "},
		{durablePool, "xsetid", ExitOK, "without XSETID, "},
		{durablePool, "function", ExitOK, "without FUNCTION LIST, FUNCTION LOAD, FUNCTION DELETE, "},
		{plainPool, "script", ExitOK, "without SCRIPT LOAD, "},
		{plainPool + "near_cache: {keys: ['a*']}, ", "pttl", ExitOK, "without PTTL, the near cache"},
		{plainPool, "flushall flushdb bgsave pttl", ExitOK, "servers: all of them can be used"},
		{clusterPool, "cluster", ExitError, "lacks CLUSTER INFO, CLUSTER SHARDS, which"},
	} {
		var renamed []string
		forbidden := []string{"user", "default on nopass ~* &* +@all"}
		for command := range strings.FieldsSeq(c.commands) {
			renamed = append(renamed, "rename-command", command+" secret-"+command)
			forbidden[1] += " -" + command
		}
		for _, options := range [][]string{renamed, forbidden} {
			if c.pool == clusterPool {
				options = append(options, "cluster-enabled", "yes")
			}
			server := redistest.Start(t, options...)
			text := fmt.Sprintf("%snodes: ['%s']}}", c.pool, server.Addr())
			code, stdout, stderr := call(t, text, "check", "--servers")
			if code != c.code || !strings.Contains(stdout, c.want) {
				t.Errorf("%v: exit code %d, want %d and %q in\n%s%s", options, code, c.code, c.want, stdout, stderr)
			}
		}
	}
}

func TestCheckExecutesNoCommandThatChangesAServer(t *testing.T) {
	server := redistest.Start(t)
	if _, err := server.Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	for _, pool := range []string{cachePool, durablePool} {
		call(t, fmt.Sprintf("%snodes: [{name: a, address: '%s'}]}}", pool, server.Addr()), "check", "--servers")
	}
	info, err := server.Client().Info(t.Context(), "everything").Result()
	if err != nil || !strings.Contains(info, "rdb_changes_since_last_save:1\r\n") || !strings.Contains(info, "cmdstat_multi:") {
		t.Fatalf("%v\n%s", err, info)
	}
	for _, command := range []string{"flushall", "flushdb", "bgsave", "function|load"} {
		if strings.Contains(info, "cmdstat_"+command+":") {
			t.Errorf("the server has executed %s", command)
		}
	}
}
