//! The usual files under `/proc`, without the figures of the real machine. A program opens a
//! substitute, whose text does not change while it is open.

use super::memory::SECOND_NS;
use super::state::{Call, CallResult, Handled, Program};
use super::sys::Registers;
use super::vdso::SUBSTITUTE;
use nix::errno::Errno;
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddrV4;

/// These agree with `sysinfo` and `sched_getaffinity`.
const MEMORY: &str = "MemTotal: 8388608 kB\nMemFree: 4194304 kB\nMemAvailable: 4194304 kB\n\
    Buffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n";
const PROCESSOR: &str = "processor\t: 0\nmodel name\t: simulated\ncpu MHz\t\t: 1000.000\n\
    physical id\t: 0\nsiblings\t: 1\ncore id\t\t: 0\ncpu cores\t: 1\nflags\t\t: fpu sse sse2\n\n";

const PAGING: &str = "pgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0\n";
const MOUNTS: &str = "1 0 8:1 / / rw - ext4 /dev/root rw\n2 1 0:1 / /proc rw - proc proc rw\n";
const IO: &str = "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\n\
    cancelled_write_bytes: 0\n";

/// Every process has 1 GiB of address space, of which 64 MiB are resident.
const STATM: &str = "262144 16384 0 0 0 0 0\n";
const STATUS: &str = "State:\tR (running)\nVmSize:\t1048576 kB\nVmHWM:\t65536 kB\n\
    VmRSS:\t65536 kB\nCpus_allowed:\t1\nCpus_allowed_list:\t0\n";
const REAL_STATUS_LINES: [&str; 7] =
    ["Name:", "Tgid:", "Pid:", "PPid:", "Uid:", "Gid:", "Threads:"];

impl Program {
    /// Opens a file whose real text would differ between runs.
    pub(super) fn open_volatile(&mut self, call: &Call, path: &str) -> CallResult {
        let Some(text) = path.strip_prefix("/proc/").and_then(|it| self.virtual_text(call, it))
        else {
            // A machine may lack the others too.
            if path.starts_with("/proc/") {
                return self.refuse(
                    &format!("{} in /proc", path.rsplit('/').next().unwrap_or(path)),
                    Errno::ENOENT,
                );
            }
            return Err(Errno::ENOENT.into());
        };
        fs::write(SUBSTITUTE.0, text?)?;
        self.execute_changed(call.thread, |it| match it.orig_rax.cast_signed() {
            libc::SYS_openat => Registers { rsi: SUBSTITUTE.1, ..it },
            _ => Registers { rdi: SUBSTITUTE.1, ..it },
        })?;
        fs::remove_file(SUBSTITUTE.0)?;
        Ok(Handled::NATIVELY)
    }

    fn virtual_text(&mut self, call: &Call, path: &str) -> Option<std::io::Result<String>> {
        let [uptime, time] =
            [libc::CLOCK_MONOTONIC, libc::CLOCK_REALTIME].map(|it| self.clock_ns(it) / SECOND_NS);
        let own = path
            .replace("thread-self", &call.thread.to_string())
            .replace("self", &call.pid.to_string());
        let real =
            || fs::read(format!("/proc/{own}")).map(|it| String::from_utf8_lossy(&it).into_owned());
        Some(match path {
            "cpuinfo" => Ok(PROCESSOR.to_owned()),
            "meminfo" => Ok(MEMORY.to_owned()),
            "vmstat" => Ok(PAGING.to_owned()),
            "diskstats" => Ok("8 1 sda1 0 0 0 0 0 0 0 0 0 0 0\n".to_owned()),
            "loadavg" => Ok("0.00 0.00 0.00 1/1 1\n".to_owned()),
            "uptime" => Ok(format!("{uptime}.00 {uptime}.00\n")),
            "stat" => {
                let ticks = format!("0 0 0 {uptime}00 0 0 0 0 0 0");
                Ok(format!("cpu  {ticks}\ncpu0 {ticks}\nbtime {}\n", time.saturating_sub(uptime)))
            }
            "sys/kernel/random/uuid" => {
                let [a, b, c, d, e] =
                    [32, 16, 12, 12, 48].map(|bits| self.randomness.draw() >> (64 - bits));
                Ok(format!("{a:08x}-{b:04x}-4{c:03x}-8{d:03x}-{e:012x}\n"))
            }
            _ if path.ends_with("net/tcp") => {
                self.note_refusal("connections in /proc/net/tcp");
                socket_table("0001")
            }
            _ if path.ends_with("/smaps") => {
                self.note_refusal("mappings in /proc/PID/smaps");
                Ok(String::new())
            }
            _ if path.ends_with("net/udp") => socket_table("0002"),
            _ if path.ends_with("/cgroup") => Ok("0::/\n".to_owned()),
            _ if path.ends_with("/mountinfo") => Ok(MOUNTS.to_owned()),
            _ if path.ends_with("/io") => Ok(IO.to_owned()),
            _ if path.ends_with("/stat") => real().map(|it| process_stat(&it)),
            _ if path.ends_with("/statm") => real().map(|_| STATM.to_owned()),
            _ if path.ends_with("/status") => real().map(|text| {
                let is_kept = |line: &&str| REAL_STATUS_LINES.iter().any(|it| line.starts_with(it));
                text.split_inclusive('\n').filter(is_kept).chain([STATUS]).collect()
            }),
            _ => return None,
        })
    }
}

/// Fields are numbered as in proc_pid_stat(5).
fn process_stat(real: &str) -> String {
    let (name, fields) = real.rsplit_once(") ").unwrap_or_default();
    let fields = (3..).zip(fields.split_whitespace()).map(|(number, real)| match number {
        3 if real != "Z" => "R",
        3..=8 | 20 | 26..=28 | 45..=51 => real,
        23 => "1073741824",
        24 => "16384",
        _ => "0",
    });
    format!("{name}) {}\n", Vec::from_iter(fields).join(" "))
}

/// The listening or bound sockets of a type of `/proc/net/unix`. Start scripts look for them.
fn socket_table(kind: &str) -> std::io::Result<String> {
    let row = |line: &str| {
        let [_, _, _, flags, own_kind, _, inode, "@ip", address, ..] =
            Vec::from_iter(line.split_whitespace())[..]
        else {
            return None;
        };
        let state = if kind == "0002" { "07" } else { (flags == "00010000").then_some("0A")? };
        let address = address.parse::<SocketAddrV4>().ok().filter(|_| own_kind == kind)?;
        let (ip, port) = (u32::from_le_bytes(address.ip().octets()), address.port());
        Some(format!(
            "   0: {ip:08X}:{port:04X} 00000000:0000 {state} 00000000:00000000 00:00000000 \
             00000000 0 0 {inode:10} 1 0\n"
        ))
    };
    let rows = BTreeSet::from_iter(
        String::from_utf8_lossy(&fs::read("/proc/net/unix")?).lines().filter_map(row),
    );
    let header = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   \
                  uid  timeout inode\n";
    Ok(header.to_owned() + &String::from_iter(rows))
}
