//! What it costs to decide serializability and snapshot isolation of registers.
//!
//! `cargo bench -p checkers --bench serial -- [TRANSACTIONS] [KEYS]`
//!
//! 20 clients, one to eight micro-operations, half of them reads, blind writes. Each history is
//! made by a store that keeps another promise: transactions that take effect at one instant,
//! snapshots of which the first committer wins, and reads of whatever is committed.

use checkers_core::budget::Budget;
use checkers_transactions::lattice::Model;
use checkers_transactions::{Kind, Options, Table};
use std::fmt::Write as _;
use std::time::Instant;
use test_support::random::Random;

const CLIENTS: usize = 20;
const MODELS: [Model; 5] = [
    Model::StrictSerializable,
    Model::StrongSessionSerializable,
    Model::Serializable,
    Model::StrongSessionSnapshotIsolation,
    Model::SnapshotIsolation,
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Store {
    Serial,
    Snapshots,
    Committed,
}

/// Whether it writes, the key, and the value; nothing read is 0.
type Mop = (bool, usize, usize);

#[derive(Default)]
struct Client {
    mops: Vec<Mop>,
    /// How far it is; nothing if it does nothing.
    next: Option<usize>,
    snapshot: usize,
}

struct Simulation {
    store: Store,
    /// By key, each value with the number of its commit.
    values: Vec<Vec<(usize, usize)>>,
    commits: usize,
    lines: String,
    events: usize,
}

impl Simulation {
    fn line(&mut self, client: usize, kind: &str, mops: &[Mop]) {
        let index = self.events;
        self.events += 1;
        write!(
            self.lines,
            "{{\"index\":{index},\"time\":{index},\"process\":{client},\"type\":\"{kind}\",\
             \"f\":\"txn\",\"value\":["
        )
        .expect("text takes everything");
        for (at, (writes, key, value)) in mops.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            match (writes, value) {
                (true, value) => write!(self.lines, "{comma}[\"w\",{key},{value}]"),
                (false, 0) => write!(self.lines, "{comma}[\"r\",{key},null]"),
                (false, value) => write!(self.lines, "{comma}[\"r\",{key},{value}]"),
            }
            .expect("text takes everything");
        }
        self.lines.push_str("]}\n");
    }

    /// Answers a read: with the transaction's own write, or with what was committed by then.
    fn read(&self, mops: &mut [Mop], at: usize, seen: usize) {
        let (writes, key, _) = mops[at];
        if !writes {
            let own = mops[..at].iter().rfind(|mop| mop.0 && mop.1 == key).map(|mop| mop.2);
            let values = &self.values[key];
            let known = values.partition_point(|(commit, _)| *commit <= seen);
            mops[at].2 = own.unwrap_or(known.checked_sub(1).map_or(0, |last| values[last].1));
        }
    }

    /// Lets a client go on: it reads, or commits, or both.
    fn step(&mut self, id: usize, client: &mut Client) {
        let Some(at) = client.next else { return };
        if at == 0 {
            client.snapshot = self.commits;
        }
        if at < client.mops.len() {
            let is_slow = self.store == Store::Committed;
            let until = if is_slow { at + 1 } else { client.mops.len() };
            let seen = if is_slow { self.commits } else { client.snapshot };
            for at in at..until {
                self.read(&mut client.mops, at, seen);
            }
            client.next = Some(until);
            if self.store != Store::Serial {
                return;
            }
        }
        let written = client.mops.iter().filter(|mop| mop.0);
        let is_late = |mop: &Mop| {
            self.values[mop.1].last().is_some_and(|(commit, _)| *commit > client.snapshot)
        };
        let fails = self.store == Store::Snapshots && written.clone().any(is_late);
        if !fails {
            self.commits += 1;
            for (_, key, value) in written {
                self.values[*key].push((self.commits, *value));
            }
        }
        client.next = None;
        self.line(id, if fails { "fail" } else { "ok" }, &client.mops);
    }
}

fn history(store: Store, transactions: usize, keys: usize) -> Table {
    let mut random = Random(1);
    let values = vec![Vec::new(); keys];
    let mut simulation = Simulation { store, values, commits: 0, lines: String::new(), events: 0 };
    let mut clients: Vec<Client> = (0..CLIENTS).map(|_| Client::default()).collect();
    let (mut begun, mut value) = (0, 0);
    while begun < transactions {
        let id = random.below(CLIENTS);
        let client = &mut clients[id];
        if client.next.is_some() {
            simulation.step(id, client);
            continue;
        }
        begun += 1;
        let mops = (0..=random.below(8)).map(|_| {
            let writes = random.below(2) == 0;
            value += usize::from(writes);
            (writes, random.below(keys), if writes { value } else { 0 })
        });
        *client = Client { mops: mops.collect(), next: Some(0), snapshot: 0 };
        let mops = client.mops.clone();
        simulation.line(id, "invoke", &mops);
    }
    let lines = simulation.lines;
    checkers_transactions::read(lines.as_bytes(), "bench", Kind::RwRegister)
        .expect("transactions")
        .table
}

fn main() {
    let numbers: Vec<usize> = std::env::args().filter_map(|word| word.parse().ok()).collect();
    let transactions = numbers.first().copied().unwrap_or(100_000);
    let keys = numbers.get(1).copied().unwrap_or(transactions / 10);
    println!("{transactions} transactions, {keys} keys: verdict and seconds");
    for (store, name) in [
        (Store::Serial, "serializable"),
        (Store::Snapshots, "snapshots"),
        (Store::Committed, "read committed"),
    ] {
        let table = history(store, transactions, keys);
        let judged = MODELS.map(|model| {
            let options = Options { models: [model].into_iter().collect(), ..Options::default() };
            let begun = Instant::now();
            let judged = checkers_transactions::check_table(
                "",
                &table,
                Kind::RwRegister,
                &options,
                &Budget::default(),
            );
            let seconds = begun.elapsed().as_secs_f64();
            format!("{} {} {seconds:.2}", model.name(), judged.verdict.word())
        });
        println!("  {name:15} {}", judged.join("   "));
    }
}
