// crash.js MODE: fails in one way, so that tests can read what the runtime prints.
function apply(mode) {
  require("assert").ok(mode !== "assert", "no term");
  throw mode === "string" ? "no term" : new RangeError("no term");
}

if (process.argv[2] !== "handled") apply(process.argv[2]);
try {
  apply("assert");
} catch (error) {
  console.error(error);
}
