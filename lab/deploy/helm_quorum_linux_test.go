package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	corev1 "k8s.io/api/core/v1"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/certtest"
)

// testAddingAQuorum gives running releases a quorum.
func (a *apiServer) testAddingAQuorum(t *testing.T) {
	for name, databases := range map[string]string{"followers": "[0 1]", "durable": "[0 1]", "no-login": "[]"} {
		n := a.newNamespace(t, "add-quorum-"+name)
		n.helm(t, variants[name], "install", release, chart)
		pods, files := n.templates(t), n.configMap(t, release)
		n.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", "quorum.enabled=true")
		with, passwords := n.templates(t), n.secret(t, release)
		for _, pod := range pods {
			stays := slices.ContainsFunc(with, func(p corev1.PodTemplateSpec) bool { return reflect.DeepEqual(p, pod) })
			if isProxy := pod.Spec.Containers[0].Name == "ringmain"; stays == isProxy {
				t.Errorf("%s: with a quorum, %s stays: %v", name, pod.Name, stays)
			}
		}
		if !reflect.DeepEqual(n.configMap(t, release), files) {
			t.Errorf("%s: Pods that lack the quorum's password get other files", name)
		}
		member := n.member(t, 0)
		if cfg := member.parse(t); fmt.Sprint(cfg.Databases) != databases || len(cfg.Patterns()) != 2 {
			t.Errorf("%s: a member has the databases %v, and the patterns %v", name, cfg.Databases, cfg.Patterns())
		}
		n.helm(t, variants[name], "upgrade", release, chart, "--reset-values", "--set", "quorum.enabled=true")
		if !reflect.DeepEqual(n.templates(t), with) || !reflect.DeepEqual(n.secret(t, release), passwords) {
			t.Errorf("%s: a further upgrade changes Pods or passwords", name)
		}

		n.helm(t, "", "rollback", release, "1")
		n.helm(t, variants[name], "upgrade", release, chart, "--reset-values")
		if !reflect.DeepEqual(n.templates(t), pods) || !reflect.DeepEqual(n.configMap(t, release), files) {
			t.Errorf("%s: after a rollback, the first values give other Pods or files", name)
		}
	}
}

func (a *apiServer) testUpgradesSpareTheQuorum(t *testing.T) {
	n := a.newNamespace(t, "quorum-upgrades")
	n.privateCA(t)
	n.helm(t, "", "install", release, chart, "--set", "quorum.enabled=true")
	own := object{"redis-password": n.secret(t, release)["redis-password"]}
	n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": "own"}, "data": own}, nil)
	for _, step := range [][2]string{
		{"quorum.enabled=false", "delete statefulset ringmain-quorum"},
		{"quorum.count=5", "cannot change these values: quorum.count 3"},
		{"auth.existingSecret=own", "Secret own has no quorum-password"},
		{"quorum.tlsSecret=own,quorum.tlsStep=prepare", "Secret own has no tls.crt"},
		{"quorum.tlsSecret=tls", "quorum.tlsStep=prepare"},
	} {
		if _, err := helm(t, "", n.in("upgrade", release, chart, "--reuse-values", "--set", step[0])...); err == nil || !strings.Contains(err.Error(), step[1]) {
			t.Errorf("%s: got %v, want an error with %q", step[0], err, step[1])
		}
	}
	plain := n.configMap(t, release+"-quorum")
	for _, step := range []string{"prepare", "switch", "require"} {
		n.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", "quorum.tlsSecret=tls,quorum.tlsStep="+step)
		member := n.member(t, 0)
		secure, hasTLS := member.parse(t).Quorums["safe"].Secure, slices.Contains(n.pod(t, release+"-quorum").Spec.Containers[0].Args, "--tls-port")
		if !secure.On || secure.Optional != (step != "require") || hasTLS != (step != "prepare") {
			t.Errorf("%s: the proxies have %+v, and the servers have TLS: %v", step, secure, hasTLS)
		}
		if !reflect.DeepEqual(n.configMap(t, release+"-quorum"), plain) {
			t.Errorf("%s: Pods that lack the CA get other files", step)
		}
	}
	n.do(t, http.MethodDelete, n.apps+"statefulsets/"+release+"-quorum", nil, nil)
	n.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", "quorum.enabled=false")
}

func TestChartWithAQuorumRendersAlikeEachTimeAndOwnsNoRecord(t *testing.T) {
	const values = `{quorum: {enabled: true}, auth: {existingSecret: own}}`
	first, err := helm(t, values, "template", release, chart)
	if err != nil {
		t.Fatal(err)
	}
	if second, err := helm(t, values, "template", release, chart, "--is-upgrade"); second != first {
		t.Errorf("an upgrade differs from an installation (%v)", err)
	}
	if strings.Contains(first, "\n  name: "+release+"-quorum-record\n") {
		t.Error("the record belongs to the release, and would end with it")
	}
}

// quorumServer runs the container of a quorum's server with TLS. All its mounts are in one folder.
type quorumServer struct {
	*testing.T
	box          corev1.Container
	dir, address string
	moved        *strings.Replacer
	// trust accepts only the latest certificate.
	trust *tls.Config
}

const oddPassword = ` a "b" $c *\ `

func startQuorumServer(t *testing.T) *quorumServer {
	dir, err := os.MkdirTemp(scratch, "")
	if err != nil {
		t.Fatal(err)
	}
	s := &quorumServer{T: t, dir: dir, address: newPorts(t).addr("6380")}
	s.box = renderedSet(t, `{quorum: {enabled: true, tlsSecret: tls}}`, "quorum.yaml").Spec.Template.Spec.Containers[0]
	host, port, _ := strings.Cut(s.address, ":")
	replacements := []string{"6379", port, "sleep 30", "sleep 1"}
	for _, mount := range s.box.VolumeMounts {
		replacements = append(replacements, mount.MountPath, dir)
	}
	s.moved = strings.NewReplacer(replacements...)
	write(t, filepath.Join(dir, "admin-password"), "admin\r\n")
	s.renew()
	cmd := s.command(slices.Concat(s.box.Command, s.box.Args, []string{"--bind", host}))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	server := background(t, cmd)
	t.Cleanup(func() { <-server.done })
	server.eventually(t, "a server is ready before the initialisation", testTimeout, s.probe)
	return s
}

func (s *quorumServer) command(words []string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), words[0])
	for _, word := range words[1:] {
		cmd.Args = append(cmd.Args, s.moved.Replace(word))
	}
	cmd.Env = append(os.Environ(), "PASSWORD="+oddPassword+"\n", "ADMIN_PASSWORD=admin\r\n")
	return cmd
}

func (s *quorumServer) probe() error { return s.command(s.box.ReadinessProbe.Exec.Command).Run() }

func (s *quorumServer) renew() {
	ca, err := certtest.NewAuthority("quorum")
	if err != nil {
		s.Fatal(err)
	}
	issued, err := ca.Issue("redis", time.Hour)
	if err != nil {
		s.Fatal(err)
	}
	write(s.T, filepath.Join(s.dir, "tls.crt"), string(issued.Cert))
	write(s.T, filepath.Join(s.dir, "tls.key"), string(issued.Key))
	s.trust = &tls.Config{RootCAs: x509.NewCertPool()}
	s.trust.RootCAs.AppendCertsFromPEM(ca.PEM())
}

// ask sends a command on a new connection, with the proxies' login.
func (s *quorumServer) ask(args ...any) (any, error) {
	client := redis.NewClient(&redis.Options{Addr: s.address, Username: "ringmain", Password: oddPassword, TLSConfig: s.trust, Protocol: 2, ReadTimeout: testTimeout})
	defer client.Close()
	return client.Do(s.Context(), args...).Result()
}

func TestChartQuorumServerSuitsAQuorumAndRenewsItsCertificate(t *testing.T) {
	s := startQuorumServer(t)
	if found, err := voting.Inspect(voting.FsyncAlways, s.ask); err != nil {
		t.Fatal(err)
	} else if problem := found.Problem(voting.FsyncAlways); problem != "" {
		t.Error("the server", problem)
	}
	if _, err := s.ask("FLUSHALL"); !redis.HasErrorPrefix(err, "NOPERM") {
		t.Errorf("FLUSHALL with the proxies' login: %v", err)
	}
	rights := regexp.MustCompile(`user ringmain on >PASSWORD (.*)`).FindStringSubmatch(read(t, root, "docs", "quorums.md"))
	if rights == nil || !strings.Contains(s.box.Command[2], "'"+rights[1]+"'") {
		t.Errorf("the manual has other rights: %q", rights)
	}
	s.renew()
	until(t, "the server has the renewed certificate", func() error { _, err := s.ask("PING"); return err })
}

func TestChartQuorumServerIsOnlyReadyWhileItVotesAndHasTheLocks(t *testing.T) {
	const seen, joining = "__ringmain:seen", "__ringmain:joining"
	s := startQuorumServer(t)
	record := func(text string) { write(t, filepath.Join(s.dir, "settings"), text) }
	record(`{"former":1,"present":3600000000000}`)
	for _, step := range []struct {
		command []any
		ready   bool
	}{
		{[]any{"DBSIZE"}, false},
		{[]any{"MSET", voting.IdentityKey, "repaired", voting.QuarantineKey, "1"}, false},
		{[]any{"DEL", voting.QuarantineKey}, false},
		{[]any{"DBSIZE"}, false},
		{[]any{"DEL", joining}, true}, // as the keeper does
		{[]any{"SET", seen, "an earlier process"}, false},
	} {
		if _, err := s.ask(step.command...); err != nil {
			t.Fatal(err)
		}
		if err := s.probe(); (err == nil) != step.ready {
			t.Errorf("after %v, the probe returns %v", step.command, err)
		}
	}
	for _, text := range []string{`{"short locks":200000000}`, `{"no locks":0}`} {
		record(text)
		if _, err := s.ask("DEL", seen); err != nil {
			t.Fatal(err)
		}
		until(t, "without a keeper, the server is ready with "+text, s.probe)
	}
}
