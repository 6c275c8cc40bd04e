// Run with: go test -count=1 ./...
package shop

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestMain holds a cluster while the tests run, unless `tribunal exec` does.
func TestMain(m *testing.M) {
	if os.Getenv("TRIBUNAL_CONTROL") != "" {
		os.Exit(m.Run())
	}
	arguments := append([]string{"up", "--json"}, strings.Fields(os.Getenv("UP_ARGS"))...)
	up := exec.Command("tribunal", arguments...)
	up.Dir, up.Stderr = "..", os.Stderr
	input, _ := up.StdinPipe()
	output, _ := up.StdoutPipe()
	if err := up.Start(); err != nil {
		log.Fatal(err)
	}
	var cluster struct {
		Environment map[string]string
		Report      string
	}
	if err := json.NewDecoder(output).Decode(&cluster); err != nil || cluster.Environment == nil {
		log.Fatal("the cluster did not start; run `tribunal up` to see why")
	}
	for name, value := range cluster.Environment {
		os.Setenv(name, value)
	}
	code := m.Run()
	input.Close()
	io.Copy(io.Discard, output)
	if up.Wait() != nil {
		log.Fatal("the run is not valid: ", cluster.Report)
	}
	os.Exit(code)
}

func do(t *testing.T, arguments ...string) {
	t.Helper()
	command := exec.Command("tribunal", append([]string{"do"}, arguments...)...)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}

// useCluster names the test in the report, and heals its faults when it ends.
func useCluster(t *testing.T) {
	do(t, "--test", t.Name())
	t.Cleanup(func() {
		result := map[bool]string{false: "passed", true: "failed"}[t.Failed()]
		do(t, "heal", "--test", t.Name(), "--result", result)
	})
}

func expect(t *testing.T, status int, method, path string) string {
	t.Helper()
	request, _ := http.NewRequest(method, "http://"+os.Getenv("TRIBUNAL_API_ADDRESS")+path, nil)
	request.Header.Set("Idempotency-Key", "2")
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode != status {
		t.Fatalf("%s %s: want %d, got %v, %v", method, path, status, response, err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

func TestARetryChargesOnce(t *testing.T) {
	useCluster(t)
	do(t, "drop a reply from db to api")
	expect(t, 503, "POST", "/orders")
	expect(t, 200, "POST", "/orders")
	if charges := expect(t, 200, "GET", "/charges"); charges != "2" {
		t.Errorf("charges: %q", charges)
	}
}
