//! `tribunal run --dry-run`: the nodes and the faults of a run, which is not started.

mod login;
mod max_down;

use checkers_core::reason::Reason;
use harness_case::{TestCase, leader_faults};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{self, harmless, listing, say};
use harness_config::terminal::shell;
use harness_run::trial::warnings::add_ignored_settings;
use nemesis::registry::display_name;
use targets_core::links::NodeId;

pub(super) fn dry_run(mut case: TestCase) -> Result<Ending, Failure> {
    let case = &mut case;
    let words = case.portable_words();
    harness_run::needs::check_later_programs(case)?;
    case.install_node_names();
    let mut warnings = leader_faults::leave_out(case)?;
    let offered = case.check_grants()?.offered;
    let preview = case.environment.backend.preview(case.environment.argument(), case.system)?;
    add_ignored_settings(&mut warnings, case);
    let json = case.spec.json.then(|| "--json has no effect in a dry run".to_owned());
    warnings.warn(Reason::SettingIgnored, json);
    let services =
        case.environment.backend.preview_services(case.system, &case.spec, &mut warnings)?;
    warnings.accept(&case.spec.accept_warnings);
    let (roster, client_nodes) = (case.roster(), case.client_nodes());
    let yes_or_no = |is_so: bool| if is_so { "yes" } else { "no" }.to_owned();
    let row = |(node, label): (NodeId, &targets_core::node_names::NodeLabel)| {
        let (has_clients, has_faults) = (node.0 < client_nodes, !roster.spared.contains(&node));
        [label.name.clone(), label.role.clone(), yes_or_no(has_clients), yes_or_no(has_faults)]
    };
    let nodes: Vec<_> = (0..).map(NodeId).zip(&roster.labels).map(row).collect();
    let hosts = case.environment.backend.host_names(case.environment.argument(), case.system)?;
    say(&node_table(&nodes, &hosts));
    preview.text.iter().chain(&services).for_each(|text| say(&format!("\n{text}")));
    if let Some(result) = login::check(case, preview.service_addresses.as_ref())? {
        say(&format!("\nlogin: {result}"));
    }
    let plan = harness_run::verdict::fault_coverage::plan_with_named_faults(case, &offered)?;
    let scenarios = case.initial_scenarios()?;
    let (seed, seconds) = (case.seed.0, case.spec.time.as_secs_f64());
    say(&format!("\nfaults for seed {seed}, over {seconds} s:"));
    for mut planned in plan.iter().cloned() {
        planned.fault = display_name(&planned.fault).to_owned();
        let remark = preview.max_down.and_then(|limit| max_down::remark(&planned, &plan, limit));
        say(&format!("  {planned}{}", remark.unwrap_or_default()));
    }
    for scenario in &scenarios {
        say(&format!("  scenario steps:\n    {}", scenario.lines().join("\n    ")));
    }
    if plan.is_empty() && scenarios.is_empty() {
        say("  none");
    }
    preview.max_down.iter().for_each(|limit| say(&max_down::rule(*limit)));
    case.spec.branch.iter().for_each(|branch| say(&format!("  until --branch {branch}")));
    say(&format!(
        "{}\nnothing was started. To run this: {}",
        screen::statements(warnings.all()),
        shell::command(&words)
    ));
    if case.spec.deny_warnings && warnings.has_unaccepted() {
        tell("tribunal: the dry run has warnings, and --deny-warnings was given");
        return Ok(Ending::Unknown);
    }
    Ok(Ending::Valid)
}

/// Has a column of hosts if the environment names any.
fn node_table(nodes: &[[String; 4]], hosts: &[String]) -> String {
    if hosts.is_empty() {
        return listing(["node", "role", "clients", "faults"], nodes);
    }
    let with_host = |([name, role, clients, faults], host): ([String; 4], &String)| {
        [name, harmless(host), role, clients, faults]
    };
    let rows = Vec::from_iter(nodes.iter().cloned().zip(hosts).map(with_host));
    listing(["node", "host", "role", "clients", "faults"], &rows)
}
