package redistest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

const (
	// zooKeeperJar is the file with the program. Its manifest names most of the other files that the program needs.
	zooKeeperJar = "/usr/share/java/zookeeper.jar"
	// otherJars are the needed files that the manifest does not name. They are for TLS and for the log.
	otherJars = ":/usr/share/java/netty-codec.jar:/usr/share/java/slf4j-simple.jar"
)

// StartZooKeeper starts a ZooKeeper server, which runs until the end of the test. Each option is a line in the server's
// configuration.
func StartZooKeeper(t testing.TB, options ...string) *Server {
	t.Helper()
	tier.All(t, "needs ZooKeeper")
	tier.Needs(t, tier.Quiet) // for the fleet that uses it
	s, err := Launch(zooKeeper(1, options))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// StartZooKeepers starts n ZooKeeper servers that work together and have the same data.
func StartZooKeepers(t testing.TB, n int) []*Server {
	t.Helper()
	tier.All(t, "needs ZooKeeper")
	options := []string{"initLimit=20", "syncLimit=20"}
	for i := range n {
		var ports [2]int
		for j := range ports {
			var err error
			if ports[j], err = freePort(); err != nil {
				t.Fatal(err)
			}
		}
		options = append(options, fmt.Sprintf("server.%d=127.0.0.1:%d:%d", i+1, ports[0], ports[1]))
	}
	var starting sync.WaitGroup
	servers, errs := make([]*Server, n), make([]error, n)
	for i := range servers {
		starting.Go(func() { servers[i], errs[i] = Launch(zooKeeper(i+1, options)) })
	}
	starting.Wait()
	for _, s := range servers {
		if s != nil {
			t.Cleanup(s.Close)
		}
	}
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return servers
}

// zooKeeper returns the Program of the ZooKeeper server with this id.
func zooKeeper(id int, options []string) Program {
	return Program{
		Name: "ZooKeeper", Path: "java", Missing: "java not found: run `make deps`",
		Args: func(port int, dir string) ([]string, error) {
			if _, err := os.Stat(zooKeeperJar); err != nil {
				return nil, fmt.Errorf("%w: run `make deps`", err)
			}
			data, file := filepath.Join(dir, "data"), filepath.Join(dir, "zoo.cfg")
			lines := append([]string{
				"clientPortAddress=127.0.0.1", fmt.Sprint("clientPort=", port), "dataDir=" + data,
				"tickTime=500", "admin.enableServer=false", "forceSync=no", "preAllocSize=1024",
			}, options...)
			return []string{
					"-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", // starts faster, and uses less memory
					"-Djava.net.preferIPv4Stack=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
					"-cp", zooKeeperJar + otherJars,
					"org.apache.zookeeper.server.quorum.QuorumPeerMain", file,
				}, errors.Join(os.MkdirAll(data, 0o700), os.WriteFile(filepath.Join(data, "myid"), []byte(strconv.Itoa(id)), 0o600),
					os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600))
		},
		Ready: zooKeeperServes, Within: time.Minute, // starting needs almost a second of CPU time
	}
}

// zooKeeperServes asks the server for its status. If the server answers, it is ready for clients, and zooKeeperServes
// returns nil.
func zooKeeperServes(ctx context.Context, address string) error {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(250 * time.Millisecond)) // a server that is starting sometimes never answers
	if _, err := io.WriteString(c, "srvr"); err != nil {
		return err
	}
	status, err := io.ReadAll(c)
	if err == nil && !strings.Contains(string(status), "Mode: ") {
		err = errors.New(string(status))
	}
	return err
}
