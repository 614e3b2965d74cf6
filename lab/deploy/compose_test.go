package deploy

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
)

// compose loads the compose file in a folder, as `docker compose` does: it checks the schema and resolves all
// references.
func compose(t *testing.T, folder string) *types.Project {
	t.Helper()
	options, err := cli.NewProjectOptions([]string{filepath.Join(folder, "compose.yaml")}, cli.WithWorkingDirectory(folder))
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return project
}

// composed returns the workload of a Compose service that runs Ringmain. The function alter may change the text of
// each mounted file.
func composed(t *testing.T, p *types.Project, service string, alter func(string) string) workload {
	t.Helper()
	s, err := p.GetService(service)
	if err != nil {
		t.Fatal(err)
	}
	entry := mustImage(t).config.Config
	w := workload{
		args: entry.Cmd, env: map[string]string{}, files: map[string]string{},
		readOnly: s.ReadOnly, memory: int64(s.MemLimit), stop: 10 * time.Second,
	}
	if len(s.Command) > 0 {
		w.args = s.Command
	}
	if s.StopGracePeriod != nil {
		w.stop = time.Duration(*s.StopGracePeriod)
	}
	uid, gid, _ := strings.Cut(s.User, ":")
	w.uid, w.gid = number(t, uid), number(t, gid)
	for name, value := range s.Environment {
		w.env[name] = *value
	}
	for _, c := range s.Configs {
		w.files[c.Target] = alter(read(t, p.Configs[c.Source].File))
	}
	for _, v := range s.Volumes {
		// A new volume gets the owner of the folder in the image.
		if f, ok := mustImage(t).files[v.Target[1:]]; v.Type != types.VolumeTypeVolume || !ok || f.uid != int(w.uid) || f.gid != int(w.gid) {
			t.Errorf("%s cannot write to its volume %+v", service, v)
		}
		w.folders = append(w.folders, v.Target)
	}
	return w
}

func number(t *testing.T, text string) uint32 {
	t.Helper()
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		t.Fatal(err)
	}
	return uint32(n)
}

func TestComposeFileRunsRingmainInFrontOfThreePrivateServers(t *testing.T) {
	p := compose(t, "compose")
	s := p.Services["ringmain"]
	for _, variable := range []string{"REDIS_A", "REDIS_B", "REDIS_C"} {
		name, port, _ := strings.Cut(*s.Environment[variable], ":")
		server, err := p.GetService(name)
		if err != nil || port != "6379" {
			t.Errorf("%s is %s: %v", variable, *s.Environment[variable], err)
		}
		if len(server.Ports) > 0 || len(server.Networks) != 1 || !p.Networks["servers"].Internal {
			t.Errorf("%s can be reached by others", name)
		}
		if server.HealthCheck == nil {
			t.Errorf("%s has no health check", name)
		}
	}
	if len(p.Services) != 11 {
		t.Errorf("there are %d services", len(p.Services))
	}
	for _, port := range s.Ports {
		if port.HostIP != "127.0.0.1" || port.Published != strconv.Itoa(int(port.Target)) {
			t.Errorf("port %d is published on %s:%s", port.Target, port.HostIP, port.Published)
		}
	}
	checkService(t, &s)
}

func TestComposeFileKeepsItsRecordApartAndWaitsForNoCache(t *testing.T) {
	p := compose(t, "compose")
	volumes := map[string]bool{}
	for _, name := range []string{"quorum-a", "quorum-b", "quorum-c", "quorum-init"} {
		s := p.Services[name]
		if len(s.Volumes) != 1 || s.Volumes[0].Target != "/data" || volumes[s.Volumes[0].Source] {
			t.Fatalf("%s has no volume of its own: %v", name, s.Volumes)
		}
		volumes[s.Volumes[0].Source] = true
		if _, isPrivate := s.Networks["servers"]; !isPrivate || len(s.Networks) != 1 || len(s.Ports) > 0 {
			t.Errorf("%s can be reached by others", name)
		}
	}
	for name, s := range p.Services {
		for needed := range s.DependsOn {
			if strings.HasPrefix(needed, "redis-") {
				t.Errorf("%s waits for %s", name, needed)
			}
		}
	}
	for _, name := range []string{"ringmain-2", "quorum-init"} {
		s := p.Services[name]
		checkService(t, &s)
	}
}

// checkService checks the image and the privileges of a service that runs Ringmain.
func checkService(t *testing.T, s *types.ServiceConfig) {
	t.Helper()
	if s.Image != mustDefaultImage(t) {
		t.Errorf("the image is %q, which `make image` does not build", s.Image)
	}
	if !s.ReadOnly || strings.Join(s.CapDrop, "") != "ALL" || len(s.CapAdd) > 0 ||
		strings.Join(s.SecurityOpt, "") != "no-new-privileges:true" {
		t.Errorf("it has unnecessary privileges: %v %v %v %v", s.ReadOnly, s.CapDrop, s.CapAdd, s.SecurityOpt)
	}
}

// mustDefaultImage returns the name that `make image` gives to the image by default.
func mustDefaultImage(t *testing.T) string {
	t.Helper()
	_, after, _ := strings.Cut(read(t, root, "scripts", "image.sh"), "IMAGE:-")
	name, _, ok := strings.Cut(after, "}")
	if !ok {
		t.Fatal("scripts/image.sh does not name the image")
	}
	return name
}

func TestComposeFileAllowsForTheConfiguredDrainAndMemory(t *testing.T) {
	w := composed(t, compose(t, "compose"), "ringmain", asShipped)
	w.checkStopAndMemory(t)
	if _, ok := w.files["/etc/ringmain/config.yaml"]; !ok {
		t.Errorf("no configuration among the mounted files %v", w.files)
	}
	if filepath.Base(compose(t, "compose").Configs["ringmain"].File) != "ringmain.yaml" {
		t.Error("the configuration is another file")
	}
}
