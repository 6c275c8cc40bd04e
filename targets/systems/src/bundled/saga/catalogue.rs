//! What people are told of sagas, and how their options become a configuration.

use super::{Bug, Config, Place, Saga, Style};
use crate::Of;
use crate::bundled::two_phase_commit::{ACCOUNTS, BALANCE, CHECKPOINT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Sagas as a bundled system.
pub const TARGET: Target = Target {
    name: "saga",
    about: "Transfers as two-step sagas across two nodes, with compensation if the second step is \
            rejected, or with try-confirm-cancel.",
    claims: &[(Interface::Bank, "eventual")],
    options: &[
        ACCOUNTS,
        BALANCE,
        TargetOption {
            name: "style",
            takes: "saga | tcc",
            default: "saga",
            about: "Transfer protocol: steps with compensation (saga), or try-confirm-cancel \
                    (tcc).",
        },
        TargetOption {
            name: "patience",
            takes: "milliseconds",
            default: "250",
            about: "How long an orchestrator waits for a debit before cancelling it.",
        },
        CHECKPOINT_EVERY,
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: false,
    system: &Of::<Saga>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::LateTry.name(),
        breaks: Breaks::Safety,
        about: "A debit that arrives after its cancellation is applied and never compensated.",
        exposed_by: "--faults lossy,slow --fault-interval 300ms --set patience=5 --time 45s",
        seen_in: "Seata participants reserved funds after being cancelled: apache/incubator-seata \
                  issue 3997",
    },
    PlantedBug {
        name: Bug::ErrorSwallowed.name(),
        breaks: Breaks::Safety,
        about: "A failed refund is not retried, and the saga is marked as compensated.",
        exposed_by: "--faults lossy --set patience=20 --time 45s",
        seen_in: "A saga was marked as compensated although a compensation had failed: \
                  AnthropicBots/compressor pull request 1561",
    },
    PlantedBug {
        name: Bug::CompensatedTwice.name(),
        breaks: Breaks::Safety,
        about: "A debit is compensated a second time when the orchestrator retries.",
        exposed_by: "--faults slow,kill --set patience=50 --time 45s",
        seen_in: "Steps were compensated a second time after a restart: agentmuxai/agentmux pull \
                  request 636, 2026",
    },
    PlantedBug {
        name: Bug::LeftBehind.name(),
        breaks: Breaks::Safety,
        about: "A restarted orchestrator does not resume its unfinished sagas.",
        exposed_by: "--faults kill --fault-interval 500ms --time 45s",
        seen_in: "Sagas in Oxide's control plane were not resumed after a restart: \
                  oxidecomputer/omicron issue 5947, 2024",
    },
    PlantedBug {
        name: Bug::ConfirmedByOne.name(),
        breaks: Breaks::Safety,
        about: "With tcc, a transfer completes once one account has confirmed. If the other was \
                unreachable, its reservation is released.",
        exposed_by: "--faults lossy --set style=tcc --time 45s",
        seen_in: "A participant found its transaction finished, and cancelled what the others had \
                  confirmed: liuyangming/ByteTCC issue 146, 2022",
    },
    PlantedBug {
        name: Bug::ConfirmedTwice.name(),
        breaks: Breaks::Safety,
        about: "With tcc, confirm is not idempotent: a retried confirm applies the reservation \
                again.",
        exposed_by: "--faults lossy --set style=tcc --time 45s",
        seen_in: "Confirm is retried on all participants until all succeed, so each must make it \
                  idempotent: changmingxie/tcc-transaction issue 276, 2019",
    },
];

impl Bundled for Saga {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.nodes,
            accounts: setup.number("accounts", 10)?,
            balance: setup.number("balance", 100)?,
            style: setup.choice("style", &[("saga", Style::Saga), ("tcc", Style::Tcc)])?,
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
            draw.one_of("style", &["saga", "tcc"]),
            draw.spread("accounts", 2, 40),
            draw.spread("patience", 2, 500),
            draw.spread("checkpoint-every", 20, 5000),
        ];
        options.into_iter().flatten().collect()
    }

    /// A node whose clock was set back asks nobody again until the true time has caught up.
    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::saga::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
