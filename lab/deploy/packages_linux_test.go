package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// isolated runs a bash script in namespaces of its own: its mounts and processes end with it, and it has a loopback
// network that nothing else uses. The script can call the function `ping`. It runs a command that starts Ringmain,
// waits until Ringmain answers on the default port, and stops it again.
func isolated(t *testing.T, script string, args ...string) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Fatal("installing packages needs root: `sudo make test-area AREA=deployment`")
	}
	return must(t, "unshare", append([]string{"--mount", "--net", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc",
		"bash", "-euc", "ip link set lo up" + functions + script, "bash"}, args...)...)
}

const functions = `
ping() { # ping COMMAND…
  "$@" &
  until [ "$(redis-cli -p 6380 ping 2>/dev/null)" = PONG ]; do
    kill -0 $!
    sleep 0.02
  done
  [ "$(redis-cli -p 6380 SET greeting hello)" = OK ]
  kill $!
  wait $!
}
`

// onDebian runs a script in a separate Debian system. lower is the folder with the files of this system. The script
// cannot change them: an overlay mount stores all changes in another folder. The other folders are mounted as
// /mnt/1, /mnt/2 and so on.
func onDebian(t *testing.T, lower, script string, folders ...string) string {
	t.Helper()
	return isolated(t, `
scratch=$1 lower=$2 script=$3
shift 3
mount -t tmpfs tmpfs "$scratch"
mkdir "$scratch"/{upper,work,root}
mount -t overlay overlay -o "lowerdir=$lower,upperdir=$scratch/upper,workdir=$scratch/work" "$scratch/root"
cd "$scratch/root"
mount -t proc proc proc
mount --rbind /dev dev
mount -t tmpfs tmpfs tmp
for folder; do
  n=$((${n:-0} + 1))
  mkdir "mnt/$n"
  mount --bind "$folder" "mnt/$n"
done
exec chroot . /bin/bash -euc "$script"
`, append([]string{t.TempDir(), lower, functions + script}, folders...)...)
}

// installation is the common beginning of installDeb and installRPM. These scripts install version 1.0.0 from
// /mnt/1, and upgrade it to 1.1.0 from /mnt/2, which has another configuration file. There is no systemd: instead of
// systemctl, the packages call a script that writes its arguments to /calls.
const installation = `
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin
rm -f /usr/sbin/policy-rc.d /usr/bin/systemctl /var/lib/man-db/auto-update
mkdir -p /run/systemd/system
cat >/usr/bin/systemctl <<'RECORD'
#!/bin/sh
echo "$*" >>/calls
case "$*" in *is-enabled*) echo enabled ;; *is-active*) test -e /active ;; esac
RECORD
chmod 755 /usr/bin/systemctl
expect() { # expect CALL: fails unless the arguments of a call to systemctl match CALL
  grep -q -e "$1" /calls || { echo "no call like $1:"; cat /calls; exit 1; }
  : >/calls
}
config=/etc/ringmain/config.yaml
serve() {
  local unit=/usr/lib/systemd/system/ringmain.service
  ping setpriv --reuid ringmain --regid ringmain --clear-groups $(sed -n 's/^ExecStart=//p' $unit)
}
edit() { echo 'loops: 1' >>$config; }
edited() { grep -q '^loops: 1' $config; }
`

const installDeb = installation + `
rm -f /var/lib/apt/lists/*_* # each call of apt-get would parse them
install() { apt-get install -qq -y --no-install-recommends -o Dpkg::Options::=--force-confdef "$@" </dev/null; }
install /mnt/1/*.deb
expect 'start.* ringmain.service'
ringmain version | grep -q '^ringmain 1.0.0 '
serve
edit
touch /active
install /mnt/2/*.deb
expect 'kill --signal=USR2 --kill-who=main ringmain.service'
ringmain version | grep -q '^ringmain 1.1.0 '
edited
serve
apt-get remove -qq -y ringmain
expect 'stop.* ringmain.service'
[ ! -e /usr/bin/ringmain ]
edited
mkdir -p /var/lib/private/ringmain
apt-get purge -qq -y ringmain
[ ! -e /etc/ringmain ]
[ ! -e /var/lib/private/ringmain ]
getent passwd ringmain | grep -q nologin
`

const installRPM = installation + `
rpm -i --nodeps /mnt/1/*.rpm
expect 'preset ringmain.service'
serve
edit
touch /active
rpm -U --nodeps /mnt/2/*.rpm
expect 'kill --signal=USR2 --kill-who=main ringmain.service'
ringmain version | grep -q '^ringmain 1.1.0 '
edited
[ -e $config.rpmnew ]
serve
rpm -e ringmain
expect 'disable --now ringmain.service'
[ ! -e /usr/bin/ringmain ]
grep -q '^loops: 1' $config.rpmsave
`

// Ordinary runs install the packages on a copy of this system. RINGMAIN_TORTURE also installs them on a new Debian,
// which takes longer to create.
func TestPackagesInstallUpgradeAndRemove(t *testing.T) {
	tier.Variant(t, "further packages")
	first, second := mustPackages(t), t.TempDir()
	tree := filepath.Join(t.TempDir(), "tree")
	copyTree(t, root, tree)
	config := filepath.Join(tree, "deploy", "packages", "config.yaml")
	write(t, config, read(t, config)+"\n# A new comment.\n")
	if err := makePackages(tree, second, "1.1.0", "deb rpm"); err != nil {
		t.Fatal(err)
	}
	systems := map[string]string{"this system": "/"}
	if os.Getenv("RINGMAIN_TORTURE") != "" {
		systems["a new Debian"] = newDebian(t)
	}
	for name, lower := range systems {
		for format, script := range map[string]string{"deb": installDeb, "rpm": installRPM} {
			t.Run(format+" on "+name, func(t *testing.T) { onDebian(t, lower, script, first, second) })
		}
	}
}

// newDebian creates a minimal Debian system of the same release as this machine's, and returns its folder.
func newDebian(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "debian")
	mirror := strings.TrimSpace(must(t, filepath.Join(root, "scripts", "mirror.sh")))
	release := strings.TrimSpace(must(t, "sh", "-c", `. /etc/os-release && echo "$VERSION_CODENAME"`))
	must(t, "mmdebstrap", "--mode=root", "--variant=apt", "--include=adduser,redis-tools,rpm", release, dir, mirror)
	return dir
}

func TestUnpackedArchiveServes(t *testing.T) {
	isolated(t, `cd "$1" && ping ./ringmain`, unpackArchive(t))
}

func TestSourceArchiveInstallsWithMake(t *testing.T) {
	tier.Variant(t, "further packages")
	dir := t.TempDir()
	copyTree(t, root, filepath.Join(dir, "origin"))
	for _, name := range []string{".gitattributes", ".gitignore"} {
		write(t, filepath.Join(dir, "origin", name), read(t, root, name))
	}
	must(t, "bash", "-euc", `
cd "$1/origin"
git init -q
git add .
git -c user.name=x -c user.email=x@example.com commit -qm one
git tag v3.2.1
git -c user.name=x -c user.email=x@example.com commit -qm two --allow-empty
git archive --prefix=archive/ HEAD | tar -x -C "$1"
`, "bash", dir)
	isolated(t, `
cd "$1"
export VERSION=
make
make install PREFIX=/usr DESTDIR="$2"
"$2/usr/bin/ringmain" version | grep "^ringmain $3" || { "$2/usr/bin/ringmain" version; exit 1; }
ping "$2/usr/bin/ringmain" --config "$2/etc/ringmain/config.yaml"
make uninstall PREFIX=/usr DESTDIR="$2"
[ "$(find "$2" -type f)" = "$2/etc/ringmain/config.yaml" ]
`, filepath.Join(dir, "archive"), t.TempDir(), "3.2.1-1-g")
}
