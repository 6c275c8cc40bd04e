//! What programs in several languages read from their clocks, as they are shown them. The programs
//! are in `tests/clocks`; what is not installed is skipped.

use super::settings::Settings;
use super::{NodeClocks, Which, missing, sys};
use nix::libc;
use proptest::prelude::*;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use targets_core::environment::{Clock, Strobe};
use targets_core::node_clock::NodeClock;
use test_support::prerequisite::{Prerequisite, require, require_command};

const MS: i64 = 1_000_000;

/// A program that answers every line with its clocks.
struct Program {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    clocks: Arc<NodeClocks>,
}

/// Between how much and how much a clock is ahead of the true one.
type Ahead = (i64, i64);

impl Program {
    fn start(mut command: Command, clocks: &Arc<NodeClocks>) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        clocks.begin();
        super::follow(&mut command, Some(clocks.clone()), None).unwrap();
        let mut child = command.spawn().unwrap();
        let (input, output) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
        Self { child, input, output: BufReader::new(output), clocks: Arc::clone(clocks) }
    }

    fn pid(&self) -> i32 {
        self.child.id().cast_signed()
    }

    fn set(&self, which: Which, clock: &Clock) {
        self.clocks.set(which, clock, Some(self.pid())).unwrap();
    }

    /// What the program was shown when it began, and how far its wall and monotonic clocks are
    /// ahead: the narrowest of several answers, since the machine may be busy.
    fn ask(&mut self) -> (i64, Ahead, Ahead) {
        let now = || [sys::WALL, sys::MONOTONIC].map(sys::now_ns);
        let answers = (0..20).map(|_| {
            let before = now();
            writeln!(self.input).unwrap();
            let mut line = String::new();
            self.output.read_line(&mut line).unwrap();
            let after = now();
            let shown: Vec<i64> = line.split_whitespace().map(|w| w.parse().unwrap()).collect();
            let ahead = |n: usize| (shown[n + 1] - after[n], shown[n + 1] - before[n]);
            (shown[0], ahead(0), ahead(1))
        });
        answers.min_by_key(|(_, (low, high), _)| high - low).unwrap()
    }

    /// Asserts how far both clocks are ahead, to two milliseconds.
    fn assert_ahead(&mut self, what: &str, wall_ms: i64, monotonic_ms: i64) {
        let (_, wall, monotonic) = self.ask();
        for (clock, (low, high), wanted) in
            [("wall", wall, wall_ms), ("monotonic", monotonic, monotonic_ms)]
        {
            let is_near = low <= (wanted + 2) * MS && high >= (wanted - 2) * MS;
            assert!(is_near, "{what}, {clock}: {low} to {high} ns ahead instead of {wanted} ms");
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/clocks").join(name)
}

/// Compiles a source of `tests/clocks` into `folder`, and returns the program.
fn compile(folder: &Path, compiler: &[&str], file: &str, name: &str) -> PathBuf {
    let program = folder.join(name);
    let mut command = Command::new(compiler[0]);
    command.args(&compiler[1..]).arg("-o").arg(&program).arg(source(file)).current_dir(folder);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    program
}

/// The C program, linked dynamically and statically. Rust links with `cc`, so it is always there.
fn c_programs(folder: &Path) -> [PathBuf; 2] {
    [
        compile(folder, &["cc", "-O1"], "clocks.c", "dynamic"),
        compile(folder, &["cc", "-O1", "-static"], "clocks.c", "static"),
    ]
}

/// Starts a program as the child of a program that was started by another.
fn as_grandchild(program: &Path) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", "exec sh -c '\"$0\"; exit' \"$0\""]).arg(program);
    command
}

/// The programs of every language that is installed, with what they are.
fn programs(folder: &Path) -> Vec<(&'static str, Command)> {
    let [dynamic, statically_linked] = c_programs(folder);
    let mut by_call = Command::new(&dynamic);
    by_call.arg("by call");
    let mut found = vec![
        ("C", Command::new(&dynamic)),
        ("C, static", Command::new(statically_linked)),
        ("C that asks the kernel", by_call),
        ("C, a child's child", as_grandchild(&dynamic)),
    ];
    if require_command(Prerequisite::Go, &["go", "version"]) {
        found.push(("Go", Command::new(compile(folder, &["go", "build"], "clocks.go", "go"))));
    }
    // Java runs a source file only where its compiler is installed.
    for (what, prerequisite, probe, interpreter, file) in [
        ("Python", Prerequisite::Python, "python3", "python3", "clocks.py"),
        ("Java", Prerequisite::Java, "javac", "java", "Clocks.java"),
    ] {
        if require_command(prerequisite, &[probe, "--version"]) {
            let mut command = Command::new(interpreter);
            command.arg(source(file));
            found.push((what, command));
        }
    }
    found
}

/// Only `scripts/test --slow` installs Go and Java.
mod slow {
    use super::*;

    #[test]
    fn programs_of_every_language_see_the_clocks_that_they_are_given_from_the_start() {
        if !require(Prerequisite::Clocks, missing()) {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        for (what, command) in programs(folder.path()) {
            let clocks = Arc::new(NodeClocks::default());
            let hour = Clock { offset_ms: 3_600_000, ..Clock::default() };
            clocks.set(Which::Wall, &hour, None).unwrap();
            let before_ns = sys::now_ns(sys::WALL);
            let mut program = Program::start(command, &clocks);
            let (began_ns, ..) = program.ask();
            assert!(began_ns >= before_ns + 3_600_000 * MS, "{what} began at the true time");
            program.assert_ahead(what, 3_600_000, 0);
            assert_eq!(clocks.remark().is_some(), what.contains("kernel"), "{:?}", clocks.remark());

            // A bad oscillator bends both, and what it has made of the monotonic clock stays.
            let fast = Clock { offset_ms: 0, rate_ppm: 200_000, strobe: None };
            program.set(Which::Wall, &Clock::default());
            program.set(Which::All, &fast);
            let (_, wall, monotonic) = program.ask();
            std::thread::sleep(Duration::from_millis(200));
            let (_, wall_later, monotonic_later) = program.ask();
            assert!(wall_later.1 - wall.0 >= 40 * MS, "{what}: {wall:?} {wall_later:?}");
            assert!(monotonic_later.1 - monotonic.0 >= 40 * MS, "{what}: {monotonic_later:?}");
            program.set(Which::All, &Clock::default());
            let (_, wall, monotonic) = program.ask();
            assert!(wall.0 <= 2 * MS && wall.1 >= -2 * MS, "{what}: {wall:?}");
            assert!(monotonic.1 >= 40 * MS, "{what}: {monotonic:?}");
        }
    }
}

#[test]
fn a_clock_that_is_true_again_runs_the_kernels_instructions_and_others_never_ran_others() {
    if !require(Prerequisite::Clocks, missing()) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let [dynamic, statically_linked] = c_programs(folder.path());
    let (clocks, others) = (Arc::new(NodeClocks::default()), Arc::new(NodeClocks::default()));
    let mut program = Program::start(as_grandchild(&dynamic), &clocks);
    let mut other = Program::start(Command::new(statically_linked), &others);
    program.assert_ahead("before", 0, 0);
    assert_eq!(clocks.ahead_ns(Which::All, program.pid()), Some(0));

    program.set(Which::All, &Clock { offset_ms: 300, ..Clock::default() });
    program.assert_ahead("ahead", 300, 300);
    other.assert_ahead("another program", 0, 0);
    assert_eq!(clocks.ahead_ns(Which::All, program.pid()), Some(300 * MS));
    program.set(Which::Wall, &Clock { offset_ms: -5000, ..Clock::default() });
    program.assert_ahead("the wall clock set back", -4700, 300);
    program.set(Which::Wall, &Clock::default());

    // The wall clock goes back. The monotonic clock neither does that nor stands still.
    program.set(Which::All, &Clock::default());
    program.assert_ahead("after", 0, 300);
    assert_eq!(clocks.ahead_ns(Which::All, program.pid()), Some(0));

    other.set(Which::Wall, &Clock { offset_ms: -5000, ..Clock::default() });
    other.assert_ahead("only the wall clock", -5000, 0);
    other.set(Which::Wall, &Clock::default());
    other.assert_ahead("true again", 0, 0);
    let process = super::Process::new(other.pid()).unwrap();
    let layout = super::Layout::new().unwrap();
    assert!(!super::Memory::of(&process.folder, &layout).unwrap().is_bent().unwrap());
}

#[test]
fn waits_until_an_absolute_time_follow_the_clocks_of_the_node() {
    if !require(Prerequisite::Clocks, missing()) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let waits = compile(folder.path(), &["cc", "-O1", "-pthread"], "waits.c", "waits");
    let slow = Clock { rate_ppm: -900_000, ..Clock::default() };
    let ahead = Clock { offset_ms: 120_000, ..Clock::default() };
    for clock in [slow, ahead] {
        let clocks = Arc::new(NodeClocks::default());
        clocks.set(Which::All, &clock, None).unwrap();
        let mut program = Program::start(Command::new(&waits), &clocks);
        let mut wait = |way: &str| {
            writeln!(program.input, "{way}").unwrap();
            let mut line = String::new();
            program.output.read_line(&mut line).unwrap();
            let (late_ns, error) = line.trim().split_once(' ').unwrap();
            (late_ns.parse::<i64>().unwrap(), error.parse::<i32>().unwrap())
        };
        let timed_out = libc::ETIMEDOUT;
        for (way, wanted) in [("sleep", 0), ("futex", timed_out), ("wall", timed_out), ("timer", 0)]
        {
            let (late_ns, error) = wait(way);
            // By the true clock, it would end at once or two minutes late.
            assert!((-MS..100_000 * MS).contains(&late_ns), "{way}, {clock:?}: {late_ns} ns late");
            assert_eq!(error, wanted, "{way}, {clock:?}");
        }
        assert_eq!((wait("woken").1, wait("signal").1), (0, libc::EINTR), "{clock:?}");
        assert_eq!(clocks.remark(), None);
    }
}

#[test]
fn a_process_whose_threads_wait_for_a_deadline_can_be_paused() {
    use nix::sys::signal::{Signal, kill};
    use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
    let has_python = require_command(Prerequisite::Python, &["python3", "--version"]);
    if !require(Prerequisite::Clocks, missing()) || !has_python {
        return;
    }
    let clocks = Arc::new(NodeClocks::default());
    clocks.set(Which::All, &Clock { offset_ms: 1000, ..Clock::default() }, None).unwrap();
    let mut command = Command::new("python3");
    let script = "import threading, time\n\
                  threading.Thread(target=time.sleep, args=[3600]).start()\n\
                  print(flush=True)\ntime.sleep(3600)";
    command.args(["-c", script]);
    let mut program = Program::start(command, &clocks);
    program.output.read_line(&mut String::new()).unwrap();
    let pid = nix::unistd::Pid::from_raw(program.pid());
    for _ in 0..3 {
        std::thread::sleep(Duration::from_millis(50));
        kill(pid, Signal::SIGSTOP).unwrap();
        let status = waitpid(pid, Some(WaitPidFlag::WUNTRACED)).unwrap();
        assert_eq!(status, WaitStatus::Stopped(pid, Signal::SIGSTOP));
        kill(pid, Signal::SIGCONT).unwrap();
    }
}

#[test]
fn a_refused_write_to_the_clock_code_names_the_settings_that_forbid_it() {
    let refused = super::with_advice(std::io::Error::from_raw_os_error(libc::EIO)).to_string();
    assert!(refused.contains("proc_mem.force_override") && refused.contains("yama"), "{refused}");
}

proptest! {
    #[test]
    fn a_monotonic_clock_shows_what_a_simulated_one_does(
        offset_ms in -300_i64..300, rate_ppm in -200_000..200_000,
        strobe in prop::option::of((1_u32..50, 0_u32..80)),
        times in prop::collection::vec(0..400_i64, 1..40),
    ) {
        let strobe = strobe.map(|(half_ms, ahead_ms)| Strobe { period_ms: 2 * half_ms, ahead_ms });
        let (clock, begin) = (Clock { offset_ms, rate_ppm, strobe }, 1000 * MS);
        let mut simulated = NodeClock::default();
        simulated.set(&clock, begin.cast_unsigned());
        let shown = simulated.read(begin.cast_unsigned()).cast_signed();
        let ahead_ns = simulated.steadily_ahead_ns(begin.cast_unsigned());
        let settings = Settings::new(begin, ahead_ns, &clock).monotonic(shown);
        let settings = Settings::from_bytes(&settings.to_bytes());
        for time in times {
            let now = begin + time * MS;
            let simulated = simulated.read(now.cast_unsigned()).cast_signed();
            prop_assert!((settings.shown_ns(now) - simulated).abs() <= 1000, "{now} {settings:?}");
        }
    }
}

#[test]
fn a_slower_rate_does_not_set_back_the_monotonic_clock_of_any_child_process() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile(directory.path(), &["cc", "-O1"], "steps.c", "steps");
    let mut command = Command::new(program);
    let mut parent = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(parent.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "ready");

    let (clocks, pid) = (NodeClocks::default(), parent.id().cast_signed());
    clocks.begin();
    // The first change patches the clock code; later ones replace only its settings.
    for rate_ppm in [-900_000, 0, -900_000] {
        clocks.set(Which::All, &Clock { rate_ppm, ..Clock::default() }, Some(pid)).unwrap();
    }
    assert!(clocks.ahead_ns(Which::All, pid).unwrap() < 0);

    drop(parent.stdin.take());
    assert_eq!(lines.collect::<Vec<_>>(), Vec::<String>::new());
    assert!(parent.wait().unwrap().success());
}
