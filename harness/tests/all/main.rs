//! What is tried of the command line and of whole runs. It is one program: each more would have
//! everything linked to it once again, and runs that wait leave the processor to the others. A new
//! file is named here, or its tests never run.

#[path = "../../../checkers/tests/support/prerequisite.rs"]
mod prerequisite;

mod check;
mod check_transactions;
mod cli;
mod client_programs;
mod clusters;
mod crash_states;
mod docker;
mod dry_run;
mod events;
mod exec;
mod export;
mod fault_effects;
mod fault_selection;
mod file_operations;
mod foreign_histories;
mod formats;
mod guided;
mod history_conventions;
mod hosts;
mod hunt;
mod hunt_results;
mod known_findings;
mod kubernetes;
mod kubernetes_mock;
mod leader_faults;
mod locks;
mod maelstrom;
mod maelstrom_responses;
mod membership;
mod mutants;
mod mysql_tls;
mod namesake;
mod pairs;
mod prepared_data;
mod real_hunt;
mod real_servers;
mod reference;
mod replicas;
mod report_in_browser;
mod run;
mod run_checks;
mod scenarios;
mod secrets;
mod services;
mod shrink;
mod simulated;
mod simulated_programs;
mod simulated_servers;
mod stored;
mod suite;
mod suite_clients;
mod support;
mod tour;
mod try_system;
mod tutorial;
mod untrusted_text;
mod user_workload;
mod value_size;
mod whole_disk_sync;
mod workloads;
mod your_system;
