// A store of registers behind HTTP. With the argument "racy", it acknowledges a write too early if
// its queue has a backlog.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
)

type write struct {
	path  string
	value []byte
	done  chan bool
}

var queue = make(chan write, 10000)

//go:noinline
func publish(path string) {
	if err := os.Rename(path+".new", path); err != nil {
		log.Fatal(err) // never
	}
}

//go:noinline
func apply(w write) {
	if err := os.WriteFile(w.path+".new", w.value, 0o600); err != nil {
		log.Fatal(err) // never
	}
	publish(w.path) // always
	w.done <- true
}

func serve(response http.ResponseWriter, request *http.Request) {
	path := filepath.Join(os.Args[1], request.URL.Path)
	if request.Method == "GET" {
		http.ServeFile(response, request, path) // always
		return
	}
	value, err := io.ReadAll(request.Body)
	if err != nil {
		response.WriteHeader(500)
		return
	}
	w := write{path, value, make(chan bool, 1)}
	queue <- w
	if os.Args[2] != "racy" || len(queue) < 3 {
		<-w.done
	}
}

func main() {
	// The collector has to find the arguments of parked goroutines.
	debug.SetGCPercent(5)
	if files, _ := os.ReadDir(os.Args[1]); len(files) > 0 {
		log.Print("recovered") // after a kill
	}
	go func() {
		for w := range queue {
			apply(w)
		}
	}()
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(serve)))
}
