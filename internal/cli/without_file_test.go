package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestWithoutConfigurationFileTheDefaultAddressIsUsed(t *testing.T) {
	t.Chdir(t.TempDir())
	admin, found, err := loadAdmin(config.DefaultFile)
	if err != nil || found || admin.Address != config.Default().Admin.Address {
		t.Errorf("%+v, %v, %v", admin, found, err)
	}
	if _, _, err := loadAdmin("other.yaml"); err == nil || !strings.Contains(err.Error(), "other.yaml") {
		t.Errorf("for a missing file that the user has named, the error is %v", err)
	}
	if err := os.WriteFile("config.yml", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := loadAdmin(config.DefaultFile); err == nil || !strings.Contains(err.Error(), "there is config.yml") {
		t.Errorf("for a file with a similar name, the error is %v", err)
	}
}

func TestListOfServersNeedsNoToken(t *testing.T) {
	startAPI(t, &fakeOperator{}, token, "")
	if code, stdout, stderr := callHere(t, "servers", "main"); code != ExitOK || !strings.Contains(stdout, "long-name") {
		t.Errorf("exit code %d, %q, %s", code, stdout, stderr)
	}
	expectFailure(t, "config.yaml has no token", "servers", "main", "remove", "a")
}

func TestReaderOfTheOutputMayEndEarly(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	startAPI(t, &fakeOperator{}, token, token)
	var stderr bytes.Buffer
	if code := runServers(t.Context(), []string{"main"}, writer, &stderr); code != ExitError || waitingLine.ReplaceAllString(stderr.String(), "") != "" {
		t.Errorf("exit code %d, %s", code, stderr.String())
	}
}
