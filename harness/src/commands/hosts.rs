//! Runs on hosts that are reached by SSH, and `tribunal inventory`, which looks at them.

use crate::cli::{InventoryArgs, RunArgs};
use crate::exit::{Ending, Failure};
use crate::inventory::Inventory;
use crate::screen::{harmless, listing, say};
use crate::system_file;
use crate::trial::{Environment, EnvironmentKind};
use targets::hosts::{self, Host, Hosts, Wanted};
use targets::local::Fabric;
use targets::threads;

/// How far the clocks of hosts may be apart before that is said.
const CLOCKS_APART_MAX_MS: u64 = 1000;

/// Reaches all hosts of a run.
pub(super) fn environment(args: &RunArgs, tag: String) -> Result<Environment, Failure> {
    let mut inventory = Inventory::find(args.services.hosts.as_deref().unwrap_or_default())?;
    inventory.is_open_now()?;
    let running = system_file::running(&args.target);
    if let Some(port) = running.as_ref().and_then(|_| system_file::port(&args.target)) {
        inventory.hosts.iter_mut().for_each(|host| host.port = port);
    }
    let (mut found, mut refused) = (Vec::new(), Vec::new());
    for (name, host) in reach(&inventory.hosts) {
        match host {
            Ok(host) => found.push(host),
            Err(why) => refused.push(format!("{name}: {}", harmless(&why))),
        }
    }
    if !refused.is_empty() {
        let hint = "to look at all of them: tribunal inventory";
        return Err(Failure::SetUp(format!("{}\n{hint}", refused.join("\n"))));
    }
    let hosts = Hosts { hosts: found, tag: tag.clone(), running };
    let hosts: &'static Hosts = Box::leak(Box::new(hosts));
    let through = hosts.hosts.iter().filter(|host| host.tunnel.is_some());
    let through: Vec<&str> = through.map(|host| &*host.name).collect();
    let warning = (!through.is_empty()).then(|| {
        let names = through.join(", ");
        format!("clients reach {names} through the SSH session, as there is no other way")
    });
    let name = format!("ssh ({} hosts)", hosts.hosts.len());
    let kind = EnvironmentKind::Local { fabric: Fabric::Hosts(hosts), tag };
    Ok(Environment { name, warning, kind })
}

/// Reaches hosts, all at the same time.
fn reach(wanted: &[Wanted]) -> Vec<(&str, Result<Host, String>)> {
    threads::at_once(wanted.iter().collect(), |wanted| (&*wanted.name, hosts::reach(wanted)))
}

/// Says of every host whether a run could take place there. Ends with code 2 if not.
pub(super) fn inventory(args: &InventoryArgs) -> Result<Ending, Failure> {
    let inventory = Inventory::find(&args.hosts)?;
    if args.dry_run {
        let steps = inventory.hosts.iter().map(|wanted| {
            let steps = hosts::steps(wanted);
            format!("{}\n  {}", wanted.name, steps.join("\n  "))
        });
        say(&steps.collect::<Vec<_>>().join("\n\n"));
        return Ok(Ending::Valid);
    }
    let mut is_missing = false;
    let mut rows = Vec::new();
    for (name, host) in reach(&inventory.hosts) {
        let host = match host {
            Ok(host) => host,
            Err(why) => {
                is_missing = true;
                rows.push([name.to_owned(), "REFUSED".to_owned(), harmless(&why)]);
                continue;
            }
        };
        let facts = &host.ready.facts;
        let apart_ms = facts.clock_ahead_ms;
        let clock = match apart_ms.unsigned_abs() {
            0..=CLOCKS_APART_MAX_MS => "clock as here".to_owned(),
            _ => format!("its CLOCK IS {apart_ms} ms AHEAD of ours"),
        };
        let lacks = |what: &str, is_granted: bool, why: &Option<String>| match (is_granted, why) {
            (false, _) => format!("{what} not granted"),
            (true, None) => format!("{what} works"),
            (true, Some(why)) => format!("{what} REFUSED: {}", harmless(why)),
        };
        let state = [
            format!("{}, kernel {}", harmless(&facts.user), harmless(&facts.kernel)),
            clock,
            format!("{} MB free", facts.free_bytes >> 20),
            lacks("clocks", host.grants.clock, &host.ready.lacks_clocks),
            lacks("links", host.grants.links, &host.ready.lacks_links),
        ];
        is_missing |= host.grants.links && host.ready.lacks_links.is_some();
        rows.push([name.to_owned(), host.address.to_string(), state.join("; ")]);
    }
    say(&listing(["host", "address", "state"], &rows));
    Ok(if is_missing { Ending::Unknown } else { Ending::Valid })
}
