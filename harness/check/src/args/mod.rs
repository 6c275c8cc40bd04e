//! The command line of `tribunal check`.

pub mod functions;

use clap::{Args, ValueEnum};
use harness_config::values::{StoreArgs, duration};
use std::path::PathBuf;
use std::time::Duration;

const EXAMPLES: &str = r#"Examples:
  # Check a Jepsen register history for linearizability
  tribunal check history.edn --model cas-register
  # Check transactions for serializability
  tribunal check history.edn --model list-append --consistency serializable
  # Check the latest stored run, and print the full counterexample
  tribunal check latest --explain

The simplest history has one operation per line, with its start and end times:
  {"process": 0, "f": "write", "value": 1, "start": 10, "end": 20}
  {"process": 1, "f": "read", "value": 1, "start": 15, "end": 30}"#;

/// `tribunal check`.
#[derive(Clone, Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct CheckArgs {
    /// History files (JSON lines, EDN, JSON or logs, optionally gzip or zstd), Jepsen or Maelstrom
    /// store directories, or stored runs (a name, a path, "latest"); - for standard input
    #[arg(required = true)]
    pub inputs: Vec<String>,
    /// Data model of the history (tribunal list models), or a model program, such as
    /// 'python3 model.py' or ./model [default: the model of a stored run; cas-register for files]
    #[arg(short, long)]
    pub model: Option<String>,
    /// Consistency model to check. For an object: linearizable, sequential, causal, pram,
    /// read-your-writes, monotonic-reads, monotonic-writes, writes-follow-reads, convergence,
    /// invariant [default: linearizable]. For transactions: a comma-separated list of models from
    /// `tribunal list consistency` [default: strict-serializable]
    #[arg(
        short,
        long,
        aliases = ["claim", "consistency-models"],
        value_name = "MODEL",
        value_delimiter = ','
    )]
    pub consistency: Vec<String>,
    /// Preset for interpreting results [default: jepsen; strict for stored runs]
    #[arg(long, value_enum, value_name = "PRESET")]
    pub semantics: Option<SemanticsName>,
    /// Initial value of a register, a counter or a collection, as JSON
    #[arg(long, value_name = "JSON")]
    pub initial: Option<String>,
    /// How to interpret a read that returns nil
    #[arg(long, value_enum, value_name = "MEANING")]
    pub nil_read: Option<NilReadName>,
    /// How to interpret a failed cas
    #[arg(long, value_enum, value_name = "MEANING")]
    pub failed_cas: Option<FailedCasName>,
    /// How to interpret operations that never completed
    #[arg(long, value_enum, value_name = "MEANING")]
    pub open: Option<OpenName>,
    /// Number of permits of a semaphore
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub permits: Option<u32>,
    /// Input format [default: detected for each file]
    #[arg(short, long, value_enum)]
    pub format: Option<FormatName>,
    /// Treat each value as a [key, value] pair (Jepsen's `independent`)
    #[arg(long)]
    pub independent: bool,
    /// Time limit for reading and checking each input
    #[arg(long, alias = "check-budget", default_value = "5m", value_parser = duration, value_name = "DURATION")]
    pub budget: Duration,
    /// Memory limit for reading and checking, such as 512MiB or 4GiB
    #[arg(long, default_value = "4GiB", value_parser = bytes, value_name = "SIZE")]
    pub mem: u64,
    /// Print the full counterexample: states, the longest legal order, and the operations that
    /// cannot follow it
    #[arg(long, alias = "verbose", short_alias = 'v')]
    pub explain: bool,
    /// For a valid history, print a linearization of its operations
    #[arg(long)]
    pub linearization: bool,
    /// Check while reading, in bounded memory, and report a violation immediately
    #[arg(long, conflicts_with_all = ["linearization", "explain"])]
    pub stream: bool,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows ElleArgs")]
    pub elle: ElleArgs,
    #[command(flatten, next_help_heading = None)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
    /// Print one JSON document instead of tables
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub functions: functions::FunctionArgs,
}

/// What is asked of transactions and of the invariants of workloads, under elle-cli's names.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Transactions and workloads (elle-cli's names)")]
pub struct ElleArgs {
    /// Comma-separated anomalies to look for, in addition to those that the consistency models
    /// prohibit
    #[arg(short = 'a', long, value_delimiter = ',', value_name = "NAME")]
    pub anomalies: Vec<String>,
    /// Limit of the cycle search in each strongly connected component, in Elle's milliseconds;
    /// converted to steps, so that the result is the same on every machine
    #[arg(short = 's', long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    pub cycle_search_timeout: Option<u64>,
    /// Report every cycle, not only the smallest for each anomaly and component
    #[arg(long)]
    pub all_cycles: bool,
    /// Write each anomaly to this directory as text, and each cycle as a plot (with --plot-format
    /// dot, all in anomalies.dot); several inputs get a subdirectory each
    #[arg(short = 'd', long, value_name = "DIR")]
    pub directory: Option<PathBuf>,
    /// Format of the plots in --directory
    #[arg(short = 'p', long, value_enum)]
    pub plot_format: Option<PlotFormat>,
    /// Skip plots larger than this many bytes
    #[arg(short = 'b', long, value_name = "BYTES", default_value_t = 65_536)]
    pub max_plot_bytes: u64,
    /// Ignored; accepted for compatibility with elle-cli
    #[arg(short = 't', long, value_name = "MS", hide = true)]
    pub plot_timeout: Option<u64>,
    /// Assume that writes follow reads on each key within a transaction
    #[arg(long)]
    pub wfr_keys: bool,
    /// Assume that each key is sequentially consistent
    #[arg(long)]
    pub sequential_keys: bool,
    /// Assume that each key is linearizable
    #[arg(long)]
    pub linearizable_keys: bool,
    /// long-fork: number of keys in a group [default: as many as in the first read]
    #[arg(short = 'g', long, value_name = "KEYS", value_parser = clap::value_parser!(u32).range(1..))]
    pub group_size: Option<u32>,
    /// bank: allow negative balances
    #[arg(short = 'n', long)]
    pub allow_negative_balances: bool,
    /// bank: expected sum of all balances [default: the sum in the first read]
    #[arg(short = 'o', long, value_name = "AMOUNT", allow_negative_numbers = true)]
    pub total_amount: Option<i64>,
    /// set-full: require every read that starts after an acknowledged `add` to observe it
    #[arg(long)]
    pub linearizable: bool,
    /// counter: check only the final reads, against every possible sum (a pn-counter)
    #[arg(long)]
    pub final_reads_only: bool,
    /// kafka: assume that the final polls read every log to its end
    #[arg(long)]
    pub final_polls: bool,
    /// atomic-commit: number of participants in each transaction
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub participants: Option<u32>,
    /// atomic-commit: require every participant to reach a decision
    #[arg(long)]
    pub nonblocking: bool,
}

/// How an anomaly is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum PlotFormat {
    /// An SVG image
    Svg,
    /// A Graphviz graph
    Dot,
}

/// Whose semantics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SemanticsName {
    /// A nil read is unconstrained; a failed cas did not happen
    Jepsen,
    /// A nil read observed nil; a failed cas observed another value
    Porcupine,
    /// A nil read observed nil; a failed cas did not happen
    Strict,
}

/// What a read answered with nil says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum NilReadName {
    /// The read observed nil
    Found,
    /// The read is consistent with any value
    Unconstrained,
}

/// What a failed cas says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FailedCasName {
    /// The cas had no effect and observed nothing
    DidNotHappen,
    /// The cas observed a different value
    FoundAnother,
}

/// What became of operations without completion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OpenName {
    /// They are indeterminate: they may have taken effect
    MayHaveHappened,
    /// They never took effect
    NeverHappened,
}

/// How a history file is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FormatName {
    /// Tribunal's format: one JSON event per line
    Jsonl,
    /// Jepsen's and Knossos' history.edn, Porcupine's key-value logs
    Edn,
    /// elle-cli's JSON, or operations with start and end times as in Porcupine
    Json,
    /// A Jepsen log or history.txt
    #[value(alias = "txt")]
    JepsenLog,
}

/// Reads a size in bytes with a unit.
fn bytes(text: &str) -> Result<u64, String> {
    let hint = "expected a size such as 512MiB, 4GiB or 2GB";
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let number: u64 = text[..digits].parse().map_err(|_| hint.to_owned())?;
    let unit: u64 = match text[digits..].trim() {
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        "kB" | "KB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        _ => return Err(hint.to_owned()),
    };
    let bytes = number.checked_mul(unit).ok_or("the size is too large")?;
    if bytes < 16 << 20 { Err("the minimum is 16MiB".to_owned()) } else { Ok(bytes) }
}

#[cfg(test)]
mod tests {
    use super::bytes;

    #[test]
    fn sizes_have_units() {
        assert_eq!(bytes("1GiB"), Ok(1 << 30));
        assert_eq!(bytes("512MiB"), Ok(512 << 20));
        assert_eq!(bytes("2GB"), Ok(2_000_000_000));
        for wrong in ["", "5", "GiB", "1 parsec", "99999999999GiB", "1KiB"] {
            assert!(bytes(wrong).is_err(), "{wrong:?}");
        }
    }
}
