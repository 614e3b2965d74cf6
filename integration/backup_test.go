package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// backupSite has the hosts of a page with blocks of sh, and runs its commands.
type backupSite struct {
	*managedPool
	hosts map[string]*redistest.Server
	dir   string // the operator's
}

// siteShell maps the page's hosts to folders and ports in $dir, and passes systemctl to the test, on the descriptors 3 and 4.
const siteShell = `
systemctl() { echo "proxy systemctl $*" >&3; read -r <&4; }
ssh() { echo "$*" >&3; read -r <&4; }
scp() { cp "${1/:\/var\/lib\/redis/}" "${2/:\/var\/lib\/redis/}"; }
ringmain() { "$program" "$@" --config "$file"; }
redis-cli() {
  local args=() port=
  while [ $# -gt 0 ]; do
    case $1 in
      -h) port=$(cat "$2.port"); shift ;;
      -p) shift ;;
      *) args+=("$1") ;;
    esac
    shift
  done
  command redis-cli -h 127.0.0.1 -p "${port:?}" "${args[@]}"
}
`

var (
	pageAddress = regexp.MustCompile(`redis-[a-z]:6379`)
	pageNode    = regexp.MustCompile(`name: (\w+), address: (redis-[a-z]):6379(, replicas: \[(redis-[a-z]))?`)
)

// host returns a server. A new one is stopped and empty.
func (b *backupSite) host(name string) *redistest.Server {
	if b.hosts[name] == nil {
		s := redistest.Start(b.t, noSyncDelay...)
		s.Kill()
		b.hosts[name] = s
		succeed(b.t, os.Symlink(s.Dir(), filepath.Join(b.dir, name)))
		succeed(b.t, os.WriteFile(filepath.Join(b.dir, name+".port"), fmt.Append(nil, s.Port()), 0o600))
	}
	return b.hosts[name]
}

func (b *backupSite) withAddresses(text string) string {
	return pageAddress.ReplaceAllStringFunc(text, func(address string) string { return b.host(strings.TrimSuffix(address, ":6379")).Addr() })
}

// nodesIn returns the nodes in a block of YAML, and their servers.
func (b *backupSite) nodesIn(block string) (nodes []string, list []*redistest.Server) {
	for _, match := range pageNode.FindAllStringSubmatch(block, -1) {
		node := nodeAt(match[1], b.host(match[2]), 1)
		list = append(list, b.host(match[2]))
		if replica := match[4]; replica != "" {
			node += " " + b.host(replica).Addr()
			list = append(list, b.host(replica))
		}
		nodes = append(nodes, node)
	}
	return nodes, list
}

// runs executes a block of commands, which must all succeed.
func (b *backupSite) runs(block string, environment ...string) {
	t := b.t
	t.Helper()
	succeed(t, os.WriteFile(filepath.Join(b.dir, "proxy.port"), fmt.Append(nil, b.Port()), 0o600))
	environment = append(environment, "program="+currentProgram(t), "file="+b.file)
	if out, err := runShell(t, b.dir, siteShell+b.withAddresses(block), environment, b.control); err != nil {
		t.Fatalf("%s%v\n%s", block, err, out)
	}
}

// control executes "HOST systemctl ACTION UNIT".
func (b *backupSite) control(words []string) {
	s := b.Server
	if words[0] != "proxy" {
		s = b.host(words[0])
	}
	if words[2] == "start" {
		succeed(b.t, s.Restart())
	} else {
		succeed(b.t, s.Terminate(testTimeout))
	}
}

func TestBackupPageSavesAndRestoresAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	introduction, _ := runbooks(t)
	s := startRunbookSite(t, introduction, incident{})
	backUp, restore, _ := strings.Cut(pageText(t, "backup.md"), "## Restore\n")
	s.follow(backUp)
	s.run("redis-cli -p 6380 FLUSHALL", "OK")
	restore, _, _ = strings.Cut(restore, "\n## ")
	s.follow(restore)
	s.run("redis-cli -p 6380 DBSIZE", "(integer) 1000")
}

// The last step leaves Ringmain, as docs/backup.md says.
func TestDumpsThatAreCopiedByHandKeepAllKeys(t *testing.T) {
	tier.Variant(t, "further backups")
	t.Parallel()
	var files, commands []string
	for _, page := range []string{"testdata/dumps_by_hand.md", "../docs/backup.md"} {
		files, commands = append(files, blocksOf(t, page, "yaml")...), append(commands, blocksOf(t, page, "sh")...)
	}
	if len(files) != 5 || len(commands) != 6 {
		t.Fatalf("the pages have %d files and %d blocks of commands", len(files), len(commands))
	}
	t.Run("replicas", func(t *testing.T) { restoreNodeWithReplicas(t, files[1], commands[2]) })
	files, commands = slices.Delete(slices.Clone(files), 1, 2), slices.Delete(slices.Clone(commands), 2, 3)
	b := &backupSite{managedPool: &managedPool{t: t}, hosts: map[string]*redistest.Server{}, dir: t.TempDir()}
	nodes, first := b.nodesIn(files[0])
	for _, s := range first {
		succeed(t, s.Restart())
	}
	b.managedPool = startSole(t, durablePool, nodes)
	storePlain(t, b.Addr())

	password, head := filepath.Join(b.dir, "password"), b.head
	succeed(t, os.WriteFile(password, []byte("a-password-for-ops"), 0o600))
	b.head = fmt.Sprintf("users: [{name: ops, access: admin, password_file: '%s'}]\n%s", password, head)
	b.change(nodes)
	b.runs(commands[0], "REDISCLI_AUTH=a-password-for-ops")
	b.head = head
	b.change(nodes)

	execute(t, b.Server, "FLUSHALL")
	b.runs(commands[1])
	expectPlain(t, b.Addr(), first...)

	for i := 1; i <= 2; i++ {
		b.Kill()
		others, list := b.nodesIn(files[i])
		b.write(others)
		b.runs(commands[i+1])
		expectPlain(t, b.Addr(), list...)
	}

	b.write(nodes)
	succeed(t, b.Restart())
	b.awaitServing()
	expectPlain(t, b.Addr(), first...)
	nodes, last := b.nodesIn(files[3])
	b.write(nodes)
	b.runs(commands[4])
	if found, stored := countPlain(t, last[0].Addr()), execute(t, last[0], "DBSIZE"); found != plainKeys || stored != int64(plainKeys) {
		t.Errorf("the single server has %d of the keys, and %d in all", found, stored)
	}
}

// restoreNodeWithReplicas runs the page's commands for such a node, with a backup from before a failover.
func restoreNodeWithReplicas(t *testing.T, file, commands string) {
	inBothTopologies(t, func(t *testing.T, start starter) {
		b := &backupSite{managedPool: &managedPool{t: t}, hosts: map[string]*redistest.Server{}, dir: t.TempDir()}
		nodes, list := b.nodesIn(file)
		for _, s := range list {
			succeed(t, s.Restart())
		}
		b.managedPool = start(t, durablePool, nodes)
		b.awaitCopies(1)
		storePlain(t, b.Addr())
		execute(t, list[0], "SAVE")
		b.runs("mkdir backup; scp redis-l:/var/lib/redis/dump.rdb backup/l.rdb")

		b.switchTo("l", list[1])
		b.awaitCopies(1)
		restore := func(commands string) {
			t.Helper()
			execute(t, b.Server, "FLUSHALL")
			execute(t, b.Server, "SET", "later", "1")
			b.runs(commands)
			for _, s := range list {
				if found := len(keysOnServers(t, []*redistest.Server{s}, 0)); found != plainKeys {
					t.Fatalf("the server at %s has %d keys, want %d", s.Addr(), found, plainKeys)
				}
			}
		}
		restore(commands)
		// The primary is back before its replica, which was out.
		const dropReplica = "ssh redis-m systemctl stop redis\nuntil ringmain servers main | grep -q ' out '; do sleep 1; done\n"
		restore(dropReplica + strings.Replace(commands, "in l m", "in l", 1))
		if len(b.proxies) == 1 {
			restore("systemctl stop ringmain\n" + strings.Replace(commands, "until", "systemctl start ringmain\nuntil", 1))
		}
		// After a full copy, Redis can hold the stream back for a second, which is longer than a switchover waits.
		execute(t, b.Server, "SET", "later", "1")
		execute(t, b.Server, "DEL", "later")
		b.switchTo("l", list[1])
		expectPlain(t, b.Addr(), list[0])
	})
}

func TestServersRestartOneByOneWithoutAFailedCommand(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const script = `for host in redis-a redis-b; do
  address=127.0.0.1:$(cat $host.port)
  until ringmain failover main a --from $address; do sleep 1; done
  ssh $host systemctl stop redis
  while ringmain servers main | grep -q "$address .* in_sync"; do sleep 1; done
  ssh $host systemctl start redis
  until ringmain status --wait 5m; do sleep 1; done
done`
	inBothTopologies(t, func(t *testing.T, start starter) {
		b := &backupSite{managedPool: &managedPool{t: t}, hosts: map[string]*redistest.Server{}, dir: t.TempDir()}
		nodes, list := b.nodesIn("name: a, address: redis-a:6379, replicas: [redis-b:6379]")
		for _, s := range list {
			succeed(t, s.Restart())
		}
		b.managedPool = start(t, durablePool, nodes)
		b.awaitCopies(1)
		storePlain(t, b.Addr())
		finish := incrementThrough(t, b.addresses())
		b.runs(script)
		finish()
		expectPlain(t, b.Addr(), list[0])
	})
}
