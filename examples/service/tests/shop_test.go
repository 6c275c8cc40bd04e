// Run with: tribunal exec -- go test -count=1 ./...
package shop

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
)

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
