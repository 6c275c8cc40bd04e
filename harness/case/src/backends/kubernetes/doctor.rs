//! `tribunal doctor --on k8s:...`: the login, the label, the rights and admission, and the Role.

use super::cluster_file::ClusterFile;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{harmless_sentence, listing, say};
use targets_kubernetes::{Access, KubernetesError, Right, check_admission, role};

/// Stands for the agent's image where only admission is tried.
const ANY_IMAGE: &str = "tribunal-agent";

/// The Roles of earlier versions lack these, and every fault is possible without them.
const RECOMMENDED: [Right; 2] = [Right::Evict, Right::Replicas];

pub(super) fn diagnose(argument: Option<&str>) -> Result<Ending, Failure> {
    if argument.is_none() {
        say(&format!(
            "# To check a cluster: tribunal doctor --on k8s:CONTEXT/NAMESPACE\n{}",
            role("NAMESPACE")
        ));
        return Ok(Ending::Valid);
    }
    let file = ClusterFile::find(argument)?;
    let (findings, warnings) = examine(&file);
    let row = |(what, state): &Check| {
        let missing =
            |why: &String| format!("MISSING: {}", harmless_sentence(&why.replace('\n', "; ")));
        [what.clone(), state.as_ref().map_or_else(missing, |()| "ok".to_owned())]
    };
    say(&listing(["check", "state"], &findings.iter().map(row).collect::<Vec<_>>()));
    warnings.iter().for_each(|warning| say(&format!("warning: {warning}")));
    let namespace = file.kubectl.namespace();
    say(&format!(
        "\n# A run needs only this Role. After `kubectl apply`, bind it with:\n\
         # kubectl -n {namespace} create rolebinding tribunal --role=tribunal --user=USER\n{}",
        role(namespace)
    ));
    Ok(if findings.iter().all(|(_, state)| state.is_ok()) {
        Ending::Valid
    } else {
        Ending::Unknown
    })
}

/// What was checked, and what is missing.
type Check = (String, Result<(), String>);

fn examine(file: &ClusterFile) -> (Vec<Check>, Vec<String>) {
    let (kubectl, login) = (&file.kubectl, format!("login to {}", file.kubectl));
    let access = match Access::review(kubectl) {
        Ok(access) => access,
        Err(error) => return (vec![(login, Err(error.to_string()))], Vec::new()),
    };
    let explain = |error: KubernetesError| match error {
        KubernetesError::Forbidden(why) => why,
        error => error.to_string(),
    };
    let mut findings = vec![
        (login, Ok(())),
        ("opt-in label".to_owned(), kubectl.require_opt_in().map_err(explain)),
    ];
    let mut warnings = Vec::new();
    for (right, lacking) in access.all() {
        if let Some(why) = lacking.as_ref().filter(|_| RECOMMENDED.contains(&right)) {
            warnings.push(format!("{why}, which is needed for {}", right.purpose()));
            continue;
        }
        findings.push((format!("rights for {}", right.purpose()), lacking.map_or(Ok(()), Err)));
    }
    let image = file.agent_image.as_deref();
    let no_image = "without `agent-image` in a cluster file, only --faults delete is possible";
    findings.push(("agent image is set".to_owned(), image.map(drop).ok_or(no_image.to_owned())));
    for (capability, admitted) in check_admission(kubectl, image.unwrap_or(ANY_IMAGE)) {
        findings.push((format!("admission of {capability}"), admitted.map_err(explain)));
    }
    (findings, warnings)
}
