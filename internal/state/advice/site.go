package advice

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Site is where a proxy runs, which decides what its operator can do. The zero value is a machine with a shell. The methods that
// return commands put them in backticks.
type Site struct {
	// InPod is set in any Pod of Kubernetes.
	InPod bool
	chart *chartPod // nil outside the Helm chart
}

// chartPod describes a proxy's Pod. It is immutable, and its texts are safe to paste into a shell.
type chartPod struct{ release, name, namespace, pod, file string }

// ReleaseVariable is the environment variable in which the chart names its release.
const ReleaseVariable = "RINGMAIN_HELM_RELEASE"

// SiteVariables returns the environment variables that SiteOf reads.
func SiteVariables() []string {
	return []string{ReleaseVariable, "POD_NAMESPACE", "POD_NAME", "KUBERNETES_SERVICE_HOST"}
}

// The sections of the manual for tasks that the chart does in its own way.
const (
	ChartBackups   = "docs/kubernetes.md#back-up-and-restore"
	ChartPasswords = "docs/kubernetes.md#change-passwords"
	ChartTLS       = "docs/kubernetes.md#give-clients-tls"
	ChartSizes     = "docs/kubernetes.md#size-the-servers"
)

// The configuration files in the chart's Pods.
const (
	memberFile   = "/etc/ringmain/member.yaml"
	followerFile = "/etc/ringmain/follower.yaml"
	sidecarFile  = "/etc/ringmain/sidecar.yaml"
	socketFile   = "/etc/ringmain/sidecar-socket.yaml"
)

// IsObjectName reports whether Kubernetes could have given out a name.
func IsObjectName(name string) bool { return len(name) <= 253 && objectName.MatchString(name) }

var objectName = regexp.MustCompile(`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`)

// SiteOf returns the site of a process with these environment variables and this configuration file, which may be "". If a variable
// of the chart is missing or invalid, the site is a Pod without the chart, and err says why.
func SiteOf(variable func(name string) string, file string) (s Site, err error) {
	if variable(ReleaseVariable) == "" {
		return Site{InPod: variable("KUBERNETES_SERVICE_HOST") != ""}, nil
	}
	for _, name := range []string{ReleaseVariable, "POD_NAMESPACE", "POD_NAME"} {
		if !IsObjectName(variable(name)) {
			return Site{InPod: true}, fmt.Errorf("advice names no commands for the Helm chart, because %s is %+.64q: set it as the chart does", name, variable(name))
		}
	}
	release := variable(ReleaseVariable)
	s = Site{InPod: true, chart: &chartPod{release: release, name: release, namespace: variable("POD_NAMESPACE"), pod: variable("POD_NAME")}}
	if !strings.Contains(release, "ringmain") {
		s.chart.name += "-ringmain"
	}
	switch {
	case slices.Contains([]string{memberFile, followerFile, sidecarFile, socketFile}, file):
		s.chart.file = file
	case slices.Contains(s.Members(), s.chart.pod):
		s.chart.file = memberFile
	case strings.HasPrefix(s.chart.pod, s.Name()+"-followers-"):
		s.chart.file = followerFile
	default:
		s.chart.file = sidecarFile
	}
	return s, nil
}

// InChart reports whether the Helm chart runs the proxy. Otherwise, only Command, MemberCommand and ServerPod may be used.
func (s Site) InChart() bool { return s.chart != nil }

// Name returns the prefix of the names of the chart's objects, as its template ringmain.name does.
func (s Site) Name() string { return s.chart.name }

// Pod returns the name of this proxy's Pod.
func (s Site) Pod() string { return s.chart.pod }

// File returns the path of this proxy's configuration.
func (s Site) File() string { return s.chart.file }

// IsMember reports whether this proxy is one of Members.
func (s Site) IsMember() bool { return s.chart.file == memberFile }

// IsSidecar reports whether this proxy runs in an application's Pod, which Helm does not change.
func (s Site) IsSidecar() bool { return s.chart.file == sidecarFile || s.chart.file == socketFile }

// Members returns the Pods of the fleet's members.
func (s Site) Members() []string { return []string{s.Name() + "-0", s.Name() + "-1", s.Name() + "-2"} }

// Scaler returns the address at which the chart's scaler serves HTTP.
func (s Site) Scaler() string { return s.Name() + "-scaler." + s.chart.namespace + ".svc:9381" }

// ServerPod returns the Pod of the server at an address, or "" if the chart does not run that server.
func (s Site) ServerPod(address string) string {
	if !s.InChart() {
		return ""
	}
	pod, found := strings.CutSuffix(address, "."+s.Name()+"-redis."+s.chart.namespace+".svc:6379")
	if !found || !strings.HasPrefix(pod, s.Name()+"-redis-") || !IsObjectName(pod) {
		return ""
	}
	return pod
}

// Command returns the command of the program with these arguments, for this proxy.
func (s Site) Command(args string) string {
	if !s.InChart() {
		return "`ringmain " + args + "`"
	}
	if s.IsSidecar() {
		return s.exec(s.chart.pod+" -c ringmain", args, s.chart.file)
	}
	return s.exec(s.chart.pod, args, s.chart.file)
}

// MemberCommand is Command for what only a member can execute. For a StatefulSet, kubectl prefers a Pod that is ready.
func (s Site) MemberCommand(args string) string {
	if !s.InChart() || s.IsMember() {
		return s.Command(args)
	}
	return s.exec("statefulset/"+s.Name(), args, memberFile)
}

// exec names the file unless the command works without it: the file has the token, and is not where commands look.
func (s Site) exec(target, args, file string) string {
	switch {
	case args == "top":
		target = "-it " + target
	case !strings.HasPrefix(args, "status") || strings.Contains(args, "--prefixes"):
		args += " --config " + file
	}
	return s.Kubectl("exec " + target + " -- /ringmain " + args)
}

// Kubectl returns a command of kubectl for the release's namespace.
func (s Site) Kubectl(args string) string {
	return "`kubectl -n " + s.chart.namespace + " " + args + "`"
}

// ListPods returns the command that lists the Pods of one of the chart's components, with their machines.
func (s Site) ListPods(component string) string {
	return s.Kubectl("get pods -o wide -l app.kubernetes.io/instance=" + s.chart.release + ",app.kubernetes.io/component=" + component)
}

// Upgrade returns the command that changes a value of the release, given as KEY=VALUE. A Pod cannot know where the chart is.
func (s Site) Upgrade(value string) string {
	return "`helm -n " + s.chart.namespace + " upgrade " + s.chart.release + " CHART --reuse-values --set " + value + "`"
}

// Send returns the command that runs redis-cli in a server's Pod. The substitution drops line breaks after the password, as the server does.
// The variable does not follow a change of the Secret, but a cache from an earlier chart lacks the file.
func (s Site) Send(pod, args string) string { return s.Kubectl(redisCLI(pod, args)) }

func redisCLI(pod, args string) string {
	return "exec " + pod + " -- sh -c 'REDISCLI_AUTH=$(cat /run/secrets/ringmain/redis-password || printenv PASSWORD) redis-cli " + args + "'"
}
