//! What each anomaly is, in one sentence, and who defined it.
//!
//! A cycle is named by its edges, and its sentence is put together the same way: what the base is,
//! then what `-process` and `-realtime` add. `docs/reference/anomalies.md` says the same at length;
//! a test holds the two together.

use super::super::lattice::{Anomaly, Model};

const ADYA: &str = "Adya, Weak Consistency (1999)";
const ELLE: &str = "Kingsbury and Alvaro, Elle (VLDB 2020)";
const CERONE: &str = "Cerone, Bernardi and Gotsman, A Framework for Transactional Consistency \
                      Models (CONCUR 2015)";
const BERENSON: &str = "Berenson et al., A Critique of ANSI SQL Isolation Levels (SIGMOD 1995)";
const BAILIS: &str = "Bailis et al., Scalable Atomic Visibility with RAMP Transactions \
                      (SIGMOD 2014)";
const SOVRAN: &str = "Sovran et al., Transactional Storage for Geo-Replicated Systems (SOSP 2011)";

/// What an anomaly is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// One sentence, without a full stop.
    pub sentence: String,
    /// Who defined it.
    pub source: &'static str,
}

/// The definition of the anomaly of this name.
pub fn definition(name: &str) -> Option<Definition> {
    let of = |text: &str, source| Some(Definition { sentence: text.to_owned(), source });
    if let Some(model) = name.strip_suffix("-cycle-exists") {
        let model = Model::from_name(model)?.name();
        let text = format!(
            "the dependency graph has a cycle that {model} forbids, but no specific cycle was \
             extracted"
        );
        return of(&text, ELLE);
    }
    let suffixed = |suffix: &str, text: &str| {
        let base = Anomaly::from_name(name.strip_suffix(suffix)?)?;
        let (sentence, _) = base_definition(base)?;
        of(&format!("{sentence}, {text}"), ELLE)
    };
    let process = "with process order edges included";
    let realtime = "with real-time order edges included";
    suffixed("-process", process).or_else(|| suffixed("-realtime", realtime)).or_else(|| {
        let (sentence, source) = base_definition(Anomaly::from_name(name)?)?;
        of(sentence, source)
    })
}

/// Of everything that has no suffix.
fn base_definition(anomaly: Anomaly) -> Option<(&'static str, &'static str)> {
    cycle(anomaly).or_else(|| read(anomaly)).or_else(|| write(anomaly))
}

/// Anomalies that are cycles, and the classes that hold several of them.
fn cycle(anomaly: Anomaly) -> Option<(&'static str, &'static str)> {
    Some(match anomaly {
        Anomaly::G0 => (
            "a cycle of write-write dependencies: each transaction overwrote the previous one's \
             write",
            ADYA,
        ),
        Anomaly::G1c => (
            "circular information flow: a cycle in which each transaction wrote a value that the \
             next one read or overwrote",
            ADYA,
        ),
        Anomaly::G1 => {
            ("an aborted read, an intermediate read, or circular information flow", ADYA)
        }
        Anomaly::GSingleItem => (
            "a cycle with exactly one anti-dependency: a transaction saw some of another's \
             effects and missed others",
            ADYA,
        ),
        Anomaly::GSingle => (
            "a cycle with exactly one item or predicate anti-dependency: a transaction saw some of \
             another's effects and missed others",
            ADYA,
        ),
        Anomaly::GNonadjacentItem => (
            "a cycle with several anti-dependencies, no two of them adjacent: no order of \
             snapshots explains it",
            ELLE,
        ),
        Anomaly::GNonadjacent => (
            "a cycle with several item or predicate anti-dependencies, no two of them adjacent: no \
             order of snapshots explains it",
            ELLE,
        ),
        Anomaly::G2Item => (
            "a cycle with at least one anti-dependency: a transaction read a version that another \
             one overwrote",
            ADYA,
        ),
        Anomaly::G2 => ("a cycle with at least one item or predicate anti-dependency", ADYA),
        _ => return shape(anomaly),
    })
}

/// Cycles that are of a kind as well, and those that Adya names for one model each.
fn shape(anomaly: Anomaly) -> Option<(&'static str, &'static str)> {
    Some(match anomaly {
        Anomaly::WriteSkew => (
            "concurrent transactions each read an item that the other overwrote, and wrote \
             disjoint items",
            BERENSON,
        ),
        Anomaly::LongFork => {
            ("two transactions saw two independent writes in opposite orders", SOVRAN)
        }
        Anomaly::GMSR => {
            ("a read misses the effects of a transaction that its snapshot depends on", ADYA)
        }
        Anomaly::GSi | Anomaly::GSI => (
            "a transaction depends on one that had not committed when its snapshot was taken, or \
             misses one that had",
            ADYA,
        ),
        Anomaly::GSIa => {
            ("a transaction depends on another one that had not committed when it began", ADYA)
        }
        Anomaly::GSib | Anomaly::GSIb => {
            ("a cycle with exactly one anti-dependency, with start order edges included", ADYA)
        }
        Anomaly::GMonotonic => {
            ("a transaction's reads are not monotonic: a later read saw an older state", ADYA)
        }
        Anomaly::GCursor => (
            "a cycle with one anti-dependency in which all edges concern one item: an update of \
             that item was lost",
            ADYA,
        ),
        Anomaly::GUpdate => (
            "the update transactions and one read-only transaction form a cycle with \
             anti-dependencies",
            ADYA,
        ),
        _ => return None,
    })
}

/// Anomalies of what one transaction read.
fn read(anomaly: Anomaly) -> Option<(&'static str, &'static str)> {
    Some(match anomaly {
        Anomaly::Internal => {
            ("a transaction's read contradicts its own earlier writes or reads", CERONE)
        }
        Anomaly::G1a => ("a committed transaction read a value written by an aborted one", ADYA),
        Anomaly::G1b => (
            "a transaction read an intermediate version, which its writer overwrote before \
             committing",
            ADYA,
        ),
        Anomaly::FutureRead => ("a transaction read a value that it wrote only later", ELLE),
        Anomaly::GarbageRead => ("a transaction read a value that was never written", ELLE),
        Anomaly::FracturedRead => (
            "a transaction saw one of another's writes, but an older version of a second item that \
             the other also wrote",
            BAILIS,
        ),
        Anomaly::PredicateReadMiss => {
            ("a predicate read omits an item that matches, or returns one that does not", ELLE)
        }
        _ => return None,
    })
}

/// Anomalies of the versions of an item.
fn write(anomaly: Anomaly) -> Option<(&'static str, &'static str)> {
    Some(match anomaly {
        Anomaly::DirtyUpdate => ("a committed write builds on an aborted write", ELLE),
        Anomaly::DuplicateElements => ("one write appears twice in the same read", ELLE),
        Anomaly::IncompatibleOrder => {
            ("two reads of one item show its writes in incompatible orders", ELLE)
        }
        Anomaly::CyclicVersions => ("the inferred version order of one item has a cycle", ELLE),
        Anomaly::LostUpdate => (
            "several transactions read the same version of an item and each overwrote it, so all \
             but one of the updates were lost",
            BERENSON,
        ),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_anomaly_has_a_definition_of_its_own() {
        let mut seen: Vec<String> = Vec::new();
        for anomaly in Anomaly::ALL {
            let said = definition(anomaly.name());
            let said = said.unwrap_or_else(|| panic!("{} has no definition", anomaly.name()));
            let twin = matches!(anomaly, Anomaly::GSI | Anomaly::GSIb);
            assert!(twin || !seen.contains(&said.sentence), "{}: {said:?}", anomaly.name());
            seen.push(said.sentence);
        }
        assert_eq!(definition("G9"), None);
    }
}
