//! What `[workload]` means together with the rest of its file.

use super::SystemFile;
use serde_json::Value;
use targets_clients::argument_template::{self, Pools};
use targets_clients::drivers::{ClientDriver, ConfigError};
use targets_clients::user_workload::{TEXT_CLIENTS, UserOperation, UserWorkload};

impl SystemFile {
    /// Whether the requests and arguments of `[workload]` are drawn from pools. The files of
    /// earlier releases meet none of these conditions, so their texts stay literal.
    pub fn has_operation_templates(&self) -> bool {
        self.workload.as_ref().is_some_and(|workload| {
            !workload.pools.is_empty()
                || workload.operations.values().any(|it| it.neutral)
                || workload.has_no_program() && self.cluster.verify.is_empty()
                || self.driver().is_ok_and(|it| TEXT_CLIENTS.contains(&it.name()))
        })
    }

    /// Whether the system is its own model: the answers of its read-only operations are compared.
    pub fn compares_views(&self) -> bool {
        self.has_operation_templates() && self.workload.iter().all(UserWorkload::has_no_program)
    }

    pub(crate) fn has_http_client(&self) -> bool {
        self.driver().is_ok_and(|it| it.name() == "http")
    }

    /// `[workload]` as generators and clients get it: everything that is drawn is in `value`.
    pub fn expanded_workload(&self) -> Option<UserWorkload> {
        let mut workload = self.workload.clone()?;
        if self.has_operation_templates() {
            let is_http = self.has_http_client();
            for operation in workload.operations.values_mut() {
                operation.add_content_type(&self.client);
                operation.move_draws_to_value(&workload.pools, is_http);
            }
        }
        Some(workload)
    }

    /// A call as its user would write it: the request, or else the operation and its argument.
    pub fn describe_call(&self, name: &str, argument: &Value) -> String {
        let text_of = |value: &Value| value.as_str().map_or_else(|| value.to_string(), Into::into);
        let written = self.workload.as_ref().and_then(|it| it.operations.get(name));
        let mut operation = written.cloned().unwrap_or_default();
        match &self.workload {
            Some(workload) if operation.send.is_some() && self.has_http_client() => {
                operation.move_draws_to_value(&workload.pools, true);
                let texts = Vec::from_iter(operation.sent_texts().map(String::as_str));
                let fill = |placeholder: &str, inside: Option<&str>| match placeholder {
                    "value" => argument.pointer(inside.unwrap_or_default()).map(text_of),
                    _ => Some(format!("{{{placeholder}}}")),
                };
                targets_clients::template::fill(&texts.join(" "), &[], &fill).unwrap_or_default()
            }
            _ if operation.send.is_some() => text_of(argument),
            _ if argument.is_null() => name.to_owned(),
            _ => format!("{name} {argument}"),
        }
    }

    pub(super) fn check_workload(&self, driver: &dyn ClientDriver) -> Result<(), ConfigError> {
        let (Some(written), Some(expanded)) = (&self.workload, self.expanded_workload()) else {
            return Ok(());
        };
        if self.has_operation_templates() {
            check_pools(&written.pools).map_err(|error| error.within("[workload.pools]"))?;
            for (name, operation) in &written.operations {
                let checked = operation.check_templates(&written.pools, self.has_http_client());
                checked.map_err(|error| error.within(&format!("[workload.operations.{name}]")))?;
            }
        }
        expanded.check(driver)?;
        let has = |property: fn(&UserOperation) -> bool| written.operations.values().any(property);
        let wrong = match self.compares_views() {
            true if !has(|it| it.read_only) || !has(UserOperation::changes_data) => {
                "needs a `checker`, a `model`, `verify` in [cluster], or both a read-only operation \
                 and one that changes data"
            }
            true if has(|it| it.keyed || it.is_final) => {
                "has `keyed` or `final`, which need a `model` or a `checker`; without one, take the \
                 keys from a pool"
            }
            false
                if !written.ignore.is_empty()
                    || has(|it| it.unordered || !it.ignore.is_empty()) =>
            {
                "has `ignore` or `unordered`, which apply only if views are compared: with pools, \
                 and without a `model` or a `checker`"
            }
            _ => return Ok(()),
        };
        Err(format!("[workload] {wrong}").into())
    }
}

fn check_pools(pools: &Pools) -> Result<(), ConfigError> {
    for (name, pool) in pools {
        if !argument_template::is_pool_name(name) {
            let expected = "expected a name of lower-case letters, digits, '-' and '_'";
            return Err(format!("{name:?}: {expected}").into());
        }
        for text in argument_template::texts_in(pool) {
            argument_template::check_text(text, pools, &[])
                .map_err(|it| format!("{name}: {it}"))?;
        }
    }
    Ok(argument_template::check_nesting(pools).map_err(|error| error.to_string())?)
}
