package deploy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// site is a network of machines, and an operator's computer with stand-ins for ssh and scp. Each machine has namespaces of its own, and
// a disk in memory on top of this system. The scripts are in testdata/site.
type site struct {
	t        *testing.T
	dir      string   // has the disks
	home     string   // the operator's working directory
	env      []string // of the operator's shell and the scripts
	machines map[string]*exec.Cmd
}

const (
	// machinePath is the PATH on a machine.
	machinePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	// siteVariable has the site's folder in a process that may change the network and the mounts.
	siteVariable = "RINGMAIN_SITE"
)

// onSite repeats the test in namespaces of its own, so that its machines, mounts and addresses end with it. There, it calls scene.
func onSite(t *testing.T, hosts []string, scene func(*site)) {
	tier.Long(t)
	self, err := os.Executable()
	if err != nil || os.Getuid() != 0 {
		t.Fatalf("machines need root: `sudo make test-area AREA=deployment` (%v)", err)
	}
	if dir := os.Getenv(siteVariable); dir != "" {
		scene(newSite(t, dir, self, hosts))
		return
	}
	again := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-c", `"$@"; exit`, "sh", self, "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=15m") // sh reaps orphans
	again.Dir = filepath.Join(root, "lab", "deploy")
	again.Env = append(os.Environ(), siteVariable+"="+t.TempDir(), "RINGMAIN_PROGRAM="+mustProgram(t))
	again.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := again.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}

func newSite(t *testing.T, dir, self string, hosts []string) *site {
	standIns, err := filepath.Abs(filepath.Join(root, "lab", "deploy", "testdata", "site"))
	cache, errCache := os.UserCacheDir()
	if err != nil || errCache != nil {
		t.Fatal(err, errCache)
	}
	must(t, "mount", "-t", "tmpfs", "tmpfs", dir)
	s := &site{t: t, dir: dir, home: filepath.Join(dir, "home"), machines: map[string]*exec.Cmd{}}
	s.env = append(os.Environ(), "SITE="+dir, "STAND_INS="+standIns, "SYSTEMCTL="+self, "MACHINE_PATH="+machinePath,
		"NEWER_REDIS="+filepath.Join(cache, "ringmain", "servers", "redis-8"), "PATH="+standIns+":"+machinePath+":"+os.Getenv("PATH"))
	must(t, "mkdir", s.home)
	must(t, "env", "DESTDIR="+dir+"/package", "PREFIX=/usr", "PROGRAM="+mustProgram(t), filepath.Join(root, "scripts", "install.sh"))
	s.run(`
tar -cf ringmain.deb -C $SITE/package usr etc
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /usr/local/sbin
ln -s $SITE/package/usr/bin/ringmain /usr/local/sbin/
echo 127.0.0.1 localhost >$SITE/hosts
mount --bind $SITE/hosts /etc/hosts
ip link set lo up
ip link add switch type bridge
ip address add 10.0.0.254/24 dev switch
ip link set switch up`)
	for i, host := range hosts {
		s.run(fmt.Sprintf(`
host=%s address=10.0.0.%d
echo $address $host >>/etc/hosts
ip netns add $host
ip link add $host type veth peer name eth0 netns $host
ip link set $host master switch up
ip -n $host address add $address/24 dev eth0
ip -n $host link set lo up
ip -n $host link set eth0 up`, host, i+1))
	}
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := s.try(`tail -n 40 $SITE/*/upper/var/log/units/*`)
			t.Log(out)
			out, _ = s.try(`grep -hE 'level=(WARN|ERROR)' $SITE/*/upper/var/log/units/ringmain | sort | tail -n 6`)
			t.Log("the latest warnings of all proxies:\n" + out)
		}
		for host := range s.machines {
			s.destroy(host)
		}
	})
	for _, host := range hosts {
		s.supply(host)
	}
	return s
}

// supply connects and boots a new machine.
func (s *site) supply(host string) {
	s.t.Helper()
	machine := exec.Command("bash", "-c", `exec machine "$0"`, host)
	machine.Env, machine.Stderr = s.env, os.Stderr
	machine.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := machine.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.machines[host] = machine
	s.run(fmt.Sprintf("ip link set %s up; until ssh %[1]s true 2>/dev/null; do kill -0 %d; sleep 0.1; done", host, machine.Process.Pid))
}

// destroy takes a machine off the network, so that nobody hears of its end, kills it, and deletes its disk.
func (s *site) destroy(host string) {
	s.t.Helper()
	machine := s.machines[host]
	delete(s.machines, host)
	s.run("ip link set " + host + " down")
	_ = syscall.Kill(-machine.Process.Pid, syscall.SIGKILL) // fails if it has ended
	_ = machine.Wait()                                      // reports the signal
	s.run(fmt.Sprintf(`while [ -n "$(ip netns pids %s)" ]; do sleep 0.1; done; rm -rf $SITE/%[1]s`, host))
}

// try runs a script in the operator's shell until a command fails, and returns its output.
func (s *site) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*testTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-euc", script)
	shell.Dir, shell.Env, shell.WaitDelay = s.home, s.env, time.Second
	out, err := shell.CombinedOutput()
	return string(out), err
}

// run is try for a script that must succeed.
func (s *site) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		lines := strings.Split(strings.TrimSpace(out), "\n") // a summary of failed tests has only the first line of each message
		s.t.Fatalf("%v: %s\n%s\nhas this output:\n%s", err, lines[len(lines)-1], script, out[max(0, len(out)-8000):])
	}
	return out
}

// expect is run for a script whose output must match a pattern.
func (s *site) expect(script, want string) {
	s.t.Helper()
	if out := s.run(script); !regexp.MustCompile(want).MatchString(out) {
		s.t.Errorf("%s\nprints this, which does not match %.200q:\n%s", script, want, out)
	}
}
