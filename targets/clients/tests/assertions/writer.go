// Writes one record as the Antithesis SDK for Go does: while the program starts, to a file that it
// truncates, and without appending.
package main

import "os"

var file *os.File

func init() {
	file, _ = os.OpenFile(os.Getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), os.O_RDWR|os.O_CREATE, 0o644)
	if file.Truncate(0) != nil {
		os.Exit(1)
	}
}

func main() {
	if _, err := file.WriteString(os.Args[1] + "\n"); err != nil {
		os.Exit(1)
	}
}
