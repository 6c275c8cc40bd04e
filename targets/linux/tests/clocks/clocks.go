// Answers every line with what it was shown when it began, and what its clocks show now.
package main

import (
	"bufio"
	"fmt"
	"os"
	"time"
	_ "unsafe"
)

//go:linkname nanotime runtime.nanotime
func nanotime() int64

func main() {
	began := time.Now().UnixNano()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		fmt.Println(began, time.Now().UnixNano(), nanotime())
	}
}
