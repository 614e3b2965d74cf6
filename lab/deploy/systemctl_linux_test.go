package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/unit"
)

// Under the name systemctl, the test program stands in for systemd on the machines of a site. It runs ExecStart as the unit's user,
// and knows ExecStop, Wants, drop-ins, templates, StateDirectory, Type=notify and Type=oneshot. It has no sandbox, and restarts nothing
// that fails. It has no clock either: a timer that is started only elapses with the verb elapse.
func init() {
	if filepath.Base(os.Args[0]) != "systemctl" {
		return
	}
	words := slices.DeleteFunc(os.Args[1:], func(word string) bool { return word == "--quiet" })
	if err := systemctl(words[0], words[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "systemctl:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

const (
	enabledUnits = "/etc/enabled-units" // has a file for each
	runningUnits = "/run/units"         // has a file with the process ID of each
	startedTimer = "/run/started-"      // followed by its name, is a file
)

func systemctl(verb string, names []string) error {
	switch verb {
	case "daemon-reload":
		return nil
	case "boot":
		return forUnits(startUnit, unitsIn(enabledUnits, "*"))
	case "reboot":
		return errors.Join(forUnits(stopUnit, unitsIn(runningUnits, "*")), syscall.Kill(1, syscall.SIGTERM))
	case "cat":
		return forUnits(func(name string) error { _, err := loadUnit(name); return err }, names)
	case "enable":
		if names[0] == "--now" {
			return errors.Join(systemctl("enable", names[1:]), systemctl("start", names[1:]))
		}
		return forUnits(func(name string) error { return os.WriteFile(filepath.Join(enabledUnits, name), nil, 0o600) }, names)
	case "start":
		return forUnits(startUnit, names)
	case "elapse":
		return forUnits(elapseTimer, names)
	case "stop":
		return forUnits(stopUnit, names)
	case "restart":
		return errors.Join(forUnits(stopUnit, names), forUnits(startUnit, names))
	}
	return fmt.Errorf("the stand-in cannot %s", verb)
}

// forUnits calls do with each name, without its suffix. A pattern stands for the running units that it matches.
func forUnits(do func(name string) error, names []string) error {
	for _, name := range names {
		var err error
		if strings.Contains(name, "*") {
			err = forUnits(do, unitsIn(runningUnits, name))
		} else {
			err = do(strings.TrimSuffix(name, ".service"))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func unitsIn(folder, pattern string) []string {
	names, _ := filepath.Glob(filepath.Join(folder, pattern)) // a bad pattern matches nothing
	for i := range names {
		names[i] = filepath.Base(names[i])
	}
	return names
}

// loadUnit returns the settings of a service by name. Repeated ones are joined with spaces.
func loadUnit(name string) (map[string]string, error) {
	file := name + ".service"
	template, instance, isInstance := strings.Cut(name, "@")
	if isInstance {
		file = template + "@.service"
	}
	files := []string{"/etc/systemd/system/" + file}
	if _, err := os.Stat(files[0]); err != nil {
		files[0] = "/usr/lib/systemd/system/" + file
	}
	dropIns, _ := filepath.Glob("/etc/systemd/system/" + file + ".d/*.conf")
	settings := map[string]string{}
	for _, file := range append(files, dropIns...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		options, err := unit.DeserializeOptions(strings.NewReader(strings.ReplaceAll(string(text), "%i", instance)))
		if err != nil {
			return nil, err
		}
		for _, o := range options {
			settings[o.Name] = strings.TrimSpace(settings[o.Name] + " " + o.Value)
		}
	}
	return settings, nil
}

// processOf returns the process ID of a unit, or 0 if it does not run.
func processOf(name string) int {
	text, _ := os.ReadFile(filepath.Join(runningUnits, name)) // is missing before the first start
	if pid, err := strconv.Atoi(string(text)); err == nil && syscall.Kill(pid, 0) == nil {
		return pid
	}
	return 0
}

// elapseTimer runs the service of a timer that is started.
func elapseTimer(name string) error {
	if _, err := os.Stat(startedTimer + name); err != nil {
		return err
	}
	return startUnit(strings.TrimSuffix(name, ".timer"))
}

func startUnit(name string) error {
	if strings.HasSuffix(name, ".timer") {
		if _, err := os.Stat("/etc/systemd/system/" + name); err != nil {
			return err
		}
		return os.WriteFile(startedTimer+name, nil, 0o600)
	}
	settings, err := loadUnit(name)
	if err != nil {
		return err
	}
	wanted := slices.DeleteFunc(strings.Fields(settings["Wants"]), func(other string) bool { return strings.HasSuffix(other, ".target") })
	if err := forUnits(startUnit, wanted); err != nil || processOf(name) != 0 {
		return err
	}
	account, err := user.Lookup(cmp.Or(settings["User"], name)) // DynamicUser takes the unit's name
	if err != nil {
		return err
	}
	if state := settings["StateDirectory"]; state != "" {
		create := exec.Command("install", "-d", "-m", settings["StateDirectoryMode"], "-o", account.Uid, "-g", account.Gid, "/var/lib/"+state)
		if out, err := create.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	log, err := os.OpenFile("/var/log/units/"+name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	socket := "@notify-" + name
	notices, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		return err
	}
	defer func() { _ = errors.Join(notices.Close(), log.Close()) }()
	service := exec.Command("setpriv", append([]string{"--reuid", account.Uid, "--regid", account.Gid, "--clear-groups"}, strings.Fields(settings["ExecStart"])...)...)
	service.Dir, service.Stdout, service.Stderr = "/", log, log
	service.Env = []string{"PATH=" + machinePath, "NOTIFY_SOCKET=" + socket}
	service.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if settings["Type"] == "oneshot" {
		return service.Run()
	}
	if err := service.Start(); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(runningUnits, name), []byte(strconv.Itoa(service.Process.Pid)), 0o600); err != nil || settings["Type"] != "notify" {
		return err
	}
	return awaitReady(notices)
}

func awaitReady(notices net.PacketConn) error {
	err := notices.SetReadDeadline(time.Now().Add(testTimeout))
	for notice := make([]byte, 1024); err == nil; {
		var n int
		if n, _, err = notices.ReadFrom(notice); strings.Contains(string(notice[:max(n, 0)]), "READY=1") {
			return nil
		}
	}
	return err
}

func stopUnit(name string) error {
	pid := processOf(name)
	if pid == 0 {
		return nil
	}
	settings, err := loadUnit(name)
	if err != nil {
		return err
	}
	stop := exec.Command("sh", "-c", cmp.Or(settings["ExecStop"], "kill $MAINPID"))
	stop.Env = append(os.Environ(), fmt.Sprint("MAINPID=", pid))
	if err := stop.Run(); err != nil {
		return err
	}
	for end := time.Now().Add(testTimeout); processOf(name) != 0; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return errors.New("it does not stop")
		}
	}
	return nil
}
