//! What is asked of the transactions, under the names that Elle gives it.

use super::graph::Dep;
use super::lattice::{self, Anomalies, Anomaly, Model, Models};

/// What a history is held against, and how much is inferred from it.
#[derive(Clone, Debug)]
pub struct Options {
    /// The promise: none of the anomalies that these models prohibit.
    pub models: Models,
    /// Anomalies to look for beside those.
    pub anomalies: Anomalies,
    /// Where the version orders of registers come from.
    pub sources: Sources,
    /// How many steps the search for a cycle may take in one component, before it says what the
    /// component's edges prove and goes on.
    pub steps_per_component_max: u64,
    /// Every cycle that was found, not only the smallest of each anomaly and component.
    pub all_cycles: bool,
}

impl Default for Options {
    /// Strict serializability, and no assumption on registers.
    fn default() -> Self {
        Self {
            models: Models::default().with(Model::StrictSerializable),
            anomalies: Anomalies::default(),
            sources: Sources::default(),
            steps_per_component_max: 50_000_000,
            all_cycles: false,
        }
    }
}

/// Where the version orders of registers come from, beside the initial state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sources {
    /// Within a transaction, the version written follows the version read (`wfr-keys?`).
    pub writes_follow_reads: bool,
    /// Each key is sequentially consistent by itself (`sequential-keys?`).
    pub sequential_keys: bool,
    /// Each key is linearizable by itself (`linearizable-keys?`).
    pub linearizable_keys: bool,
}

impl Options {
    /// The one model that is asked about, if it is one and nothing else is.
    pub fn only_model(&self) -> Option<Model> {
        let mut models = self.models.iter().filter(|_| self.anomalies.is_empty());
        models.next().filter(|_| models.next().is_none())
    }

    /// Every anomaly whose presence breaks the promise. No promise allows a read of what nobody
    /// wrote, so that one is always among them. Parallel snapshot isolation is the absence of
    /// cycles with fewer than two anti-dependencies (Cerone and Gotsman, JACM 2018), of which
    /// Elle's lattice says nothing.
    pub fn prohibited(&self) -> Anomalies {
        let mut asked = self.anomalies;
        if lattice::contained(self.models).has(Model::ParallelSnapshotIsolation) {
            asked = asked.with(Anomaly::GSingle);
        }
        let asked = lattice::prohibited(self.models).union(lattice::implying(asked));
        asked.with(Anomaly::GarbageRead)
    }

    /// The same, but of causal consistency its parts are asked, since the lattice knows no anomaly
    /// that breaks it: whole transactions and their causes are seen, and no process goes back.
    pub(super) fn in_parts(&self) -> Self {
        let causal = Models::default().with(Model::Causal);
        let parts = [Model::CausalCerone, Model::StrongSessionReadCommitted].into_iter().collect();
        let models = match self.models.has(Model::Causal) {
            true => self.models.without(causal).union(parts),
            false => self.models,
        };
        Self { models, ..self.clone() }
    }

    /// The models that were asked about and that these anomalies break.
    pub(super) fn broken_by(&self, anomalies: Anomalies) -> Models {
        let alone = |model| Self { models: Models::default().with(model), ..Self::default() };
        let prohibited = |model| alone(model).in_parts().prohibited();
        let broken = |model: &Model| !prohibited(*model).and(anomalies).is_empty();
        self.models.iter().filter(broken).collect()
    }

    /// Which order beside the dependencies can matter: real time, the processes', or none (Elle's
    /// rule: one of them, real time first). The models that no anomaly speaks of need theirs, too,
    /// for the proof.
    pub fn extra_order(&self) -> Option<Dep> {
        let prohibited = self.prohibited();
        let any = |suffix: &str| {
            prohibited.iter().any(|anomaly: Anomaly| anomaly.name().ends_with(suffix))
        };
        let asks = |model: Model| lattice::contained(self.models).has(model);
        let sessions = [
            Model::ReadYourWrites,
            Model::MonotonicReads,
            Model::MonotonicWrites,
            Model::WritesFollowReads,
            Model::SessionSerializable,
        ];
        if any("-realtime") || asks(Model::Linearizable) {
            Some(Dep::Realtime)
        } else if any("-process") || sessions.into_iter().any(asks) {
            Some(Dep::Process)
        } else {
            None
        }
    }
}
