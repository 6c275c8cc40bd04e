//! What is tried of the command line and of whole runs. It is one program: each more would have
//! everything linked to it once again, and runs that wait leave the processor to the others. A new
//! file is named here, or its tests never run.

mod check;
mod check_transactions;
mod cli;
mod crash_reports;
mod dry_run;
mod export;
mod fault_selection;
mod foreign_histories;
mod formats;
mod guided;
mod history_conventions;
mod hunt;
mod hunt_results;
mod kubernetes;
mod laws;
mod locks;
mod model_laws;
mod model_programs;
mod namesake;
mod output;
mod own_protocol;
mod pairs;
mod recorded_meanings;
mod reference;
mod replicas;
mod run;
mod shrink;
mod simulated;
mod stored;
mod suite;
mod suite_clients;
mod support;
mod tour;
mod unchecked_fields;
mod workloads;
mod your_system;

/// The tests of `scripts/test --slow`: they start many clusters, or need servers to be installed.
#[path = "."]
mod slow {
    mod client_programs;
    pub(crate) mod clusters;
    mod conformance;
    mod crash_states;
    mod cut_connections;
    mod docker;
    pub(crate) mod events;
    mod exec;
    mod explain;
    mod explore;
    mod explored_endings;
    mod fault_effects;
    mod file_operations;
    mod hosts;
    mod init_like;
    mod known_findings;
    pub(crate) mod kubernetes_mock;
    mod leader_faults;
    mod leads;
    mod libraries;
    mod lifecycle_steps;
    mod limits;
    mod logins;
    mod maelstrom;
    mod maelstrom_responses;
    mod manual_hunts;
    mod membership;
    pub(crate) mod mutants;
    mod mysql_tls;
    #[cfg(target_arch = "x86_64")]
    mod native_code;
    mod prepared_data;
    mod real_hunt;
    pub(crate) mod real_servers;
    mod report_in_browser;
    mod run_checks;
    mod s3;
    mod sabotaged_tests;
    mod scenarios;
    mod secrets;
    pub(crate) mod services;
    pub(crate) mod simulated_programs;
    mod simulated_servers;
    mod sql_forms;
    mod try_system;
    mod tutorial;
    mod untrusted_text;
    mod upgrades;
    mod user_workload;
    mod value_paths;
    mod value_size;
    mod verify;
    mod views;
    mod watch;
    pub(crate) mod whole_disk_sync;
}

use slow::{
    clusters, events, mutants, real_servers, services, simulated_programs, whole_disk_sync,
};
