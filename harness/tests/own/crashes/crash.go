// crash MODE: fails in one way, so that tests can read what the runtime prints.
package main

import (
	"os"
	"runtime/debug"
	"time"
)

var terms map[int]int
var term int

func bumpTerm() { term++ }

func storeTerm() { terms[0] = term }

func main() {
	switch os.Args[1] {
	case "panic":
		storeTerm()
	case "handled":
		println("retrying")
		debug.PrintStack()
	case "race":
		go bumpTerm()
		time.Sleep(time.Second)
		bumpTerm()
	}
}
