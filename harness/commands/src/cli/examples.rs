//! The examples at the end of each command's `--help`.

pub(crate) const RUN: &str = "\
Examples:
  # Test the system in ./tribunal.toml under partitions and crashes
  tribunal run --faults partition,kill --time 60s
  # Find a planted bug in a bundled system, in deterministic simulation
  tribunal run raft --on sim --bug stale-read --seed 1
  # Use Jepsen's flag names
  tribunal run raft --nemesis partition --concurrency 10 --time-limit 60s";

pub(crate) const HUNT: &str = "\
Examples:
  # Hunt on real nodes of the system in ./tribunal.toml
  tribunal hunt --time 10m
  # Find a planted bug in a bundled system, in deterministic simulation
  tribunal hunt raft --bug stale-read
  # Run the third of eight shards of 100000 cases
  tribunal hunt raft --seed 1 --cases 100000 --shard 3/8";

pub(crate) const SUITE: &str = "\
Examples:
  # Run every test in ./suite.toml
  tribunal suite
  # Run the tests whose names contain \"partition\", with the profile \"nightly\"
  tribunal suite --filter partition --profile nightly
  # Run the second of five shards
  tribunal suite --shard 2/5 --out results-2";

pub(crate) const INIT: &str = "\
Examples:
  # Answer a few prompts, and write ./tribunal.toml
  tribunal init
  # Start from a file that works for etcd; `tribunal init --like` lists the servers
  tribunal init --like etcd
  # Describe a system that is tested through your own client program
  tribunal init --name mykv --nodes 3 --port 8080 --client program
  # Test every operation of an OpenAPI document, without a model
  tribunal init --api openapi.yaml

  # Test the retries and side effects of the service in a Compose file
  tribunal init --compose compose.yml";

pub(crate) const TRY: &str = "\
Examples:
  # Smoke-test ./tribunal.toml
  tribunal try
  # Smoke-test another system file, in containers
  tribunal try mykv.toml --on docker";

pub(crate) const REPLAY: &str = "\
Examples:
  # Replay the latest simulated run with a message trace
  tribunal replay latest --trace
  # Replay its schedule 20 times on real processes
  tribunal replay latest --on local --rounds 20";

pub(crate) const SHRINK: &str = "\
Examples:
  # Minimize the latest run
  tribunal shrink
  # Allow more time
  tribunal shrink latest --budget 30m";

pub(crate) const EXEC: &str = "\
Examples:
  # Start the cluster of ./tribunal.toml, and let the tests control its faults
  tribunal exec -- pytest

  # Fail each call that one test causes, in turn
  tribunal exec --explore -- go test -count=1 -run TestCheckout ./...

  # Run an unchanged test suite under random faults
  tribunal exec shop.toml --faults lost-replies,slow -- go test -count=1 ./...";

pub(crate) const UP: &str = "\
Examples:
  # Hold the cluster of ./tribunal.toml until Ctrl-C; use `tribunal do` in another terminal
  tribunal up

  # From a test helper: read one line of JSON, and close standard input at the end
  tribunal up shop.toml --json";

pub(crate) const DO: &str = "\
Examples:
  # Partition a node, and undo that
  tribunal do 'isolate db'
  tribunal do heal

  # Undo only the faults of one role
  tribunal do 'heal db'

  # Lose the acknowledgement of the next commit
  tribunal do 'drop a reply from db to api matching \"COMMIT\"'";

pub(crate) const EXPLAIN: &str = "\
Examples:
  # Find the fault that decided the latest run
  tribunal explain latest
  # Find the moment at which its timing went wrong
  tribunal explain latest --keep-faults --budget 10m";

pub(crate) const VERIFY: &str = "\
Exit codes: 0 fixed, 1 still occurs, 2 undecided.

Examples:
  # Test a fix for a finding of a hunt
  tribunal verify lost-3fa2c1
  # Run all committed findings as regression tests
  tribunal verify findings/fixed";
