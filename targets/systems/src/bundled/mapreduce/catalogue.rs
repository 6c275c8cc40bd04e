//! What people are told of MapReduce, and how its options become a configuration.

use super::{Bug, Config, MapReduce, Place};
use crate::Of;
use crate::bundled::two_phase_commit::CHECKPOINT_EVERY;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// MapReduce as a bundled system.
pub const TARGET: Target = Target {
    name: "mapreduce",
    about: "Sums numbers in a map phase and a reduce phase, with tasks that may be re-executed.",
    claims: &[(Interface::Counter, "eventual")],
    options: &[
        TargetOption {
            name: "split",
            takes: "records",
            default: "20",
            about: "Number of records per map task.",
        },
        TargetOption {
            name: "reducers",
            takes: "tasks",
            default: "3",
            about: "Number of reducers per job.",
        },
        TargetOption {
            name: "patience",
            takes: "milliseconds",
            default: "250",
            about: "How long a task may run before it is also assigned to another worker.",
        },
        CHECKPOINT_EVERY,
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: false,
    system: &Of::<MapReduce>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::BothAttemptsCount.name(),
        breaks: Breaks::Safety,
        about: "The output of an abandoned attempt is kept alongside that of the retry, and both \
                are counted.",
        exposed_by: "--faults slow,pause --fault-interval 300ms --set patience=30 --time 45s",
        seen_in: "Spark committed the files of both a failed attempt and its retry: apache/spark \
                  pull request 36564, 2022; also apache/hive pull request 4899, 2023",
    },
    PlantedBug {
        name: Bug::LostIsEmpty.name(),
        breaks: Breaks::Safety,
        about: "A worker that has lost its map output reports it as empty.",
        exposed_by: "--faults kill --fault-interval 300ms --fault-length 100ms --time 45s",
        seen_in: "Celeborn returned an empty file list for a lost shuffle: apache/celeborn pull \
                  request 3845, 2026",
    },
    PlantedBug {
        name: Bug::CountsReports.name(),
        breaks: Breaks::Safety,
        about: "The coordinator counts completion reports instead of tasks, so a map that finishes \
                twice hides one that has not finished.",
        exposed_by: "--faults slow,pause --fault-interval 300ms --set patience=30 --set split=2 \
                     --time 45s",
        seen_in: "Spark stages accepted results from several attempts and lost track of which were \
                  available: apache/spark pull request 8927, 2015",
    },
    PlantedBug {
        name: Bug::JobRunAgain.name(),
        breaks: Breaks::Safety,
        about: "A restarted coordinator reruns the whole job, and also counts the output from \
                before the crash.",
        exposed_by: "--faults kill --fault-interval 300ms --fault-length 100ms --nodes 2 --time \
                     45s",
        seen_in: "In-progress jobs were rerun from the start after a restart, repeating their side \
                  effects: SamSaffron/term-llm pull request 733, 2026",
    },
];

impl Bundled for MapReduce {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.nodes,
            split: setup.number("split", 20)?,
            reducers: setup.number("reducers", 3)?,
            patience_ms: setup.number("patience", 250)?,
            checkpoint_every: setup.number("checkpoint-every", 5000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.patience_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let options = [
            draw.spread("split", 1, 50),
            draw.spread("reducers", 1, 8),
            draw.spread("patience", 30, 500),
            draw.spread("checkpoint-every", 20, 5000),
        ];
        options.into_iter().flatten().collect()
    }

    /// A node whose clock was set back gives no task to another worker until the true time has
    /// caught up.
    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::mapreduce::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
