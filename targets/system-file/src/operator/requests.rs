//! Sends the requests of a step, and saves their values.

use super::Operator;
use crate::SystemConfig;
use crate::conditions::StepFailure;
use crate::saving;
use crate::steps::RequestLine;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use std::time::Instant;
use targets_clients::drivers::{Continuation, Operation, Source};
use targets_clients::drivers::{HttpProbe, Page};
use targets_clients::seat::Seat;
use targets_clients::template::{escape_for_url, escape_in_body};
use targets_core::links::NodeId;
use targets_core::saved_values;

/// The pause before a request that `again` repeats.
const POLL_PAUSE: Duration = Duration::from_millis(50);

/// One attempt of a step that has requests.
pub(super) struct Requests<'a> {
    pub(super) operator: &'a Operator,
    pub(super) node: NodeId,
    pub(super) seat: Seat<'a>,
    pub(super) deadline: Instant,
    pub(super) cancelled: &'a dyn Fn() -> bool,
}

impl Requests<'_> {
    /// Returns the last request that was sent, whose response is in `output`. Its values are not
    /// saved yet, because the step may still reject that response.
    pub(super) fn send_all<'o>(
        &self,
        operation: &'o Operation,
        output: &mut Page,
    ) -> Result<&'o Operation, StepFailure> {
        let mut last = operation;
        let mut continuation = self.poll(last, output)?;
        for next in &operation.then {
            if continuation == Continuation::Done {
                break;
            }
            save_values(&last.saves, self.node, output)?;
            last = next;
            continuation = self.poll(last, output).map_err(|failure| StepFailure::Later {
                request: next.request.send.clone(),
                failure: failure.into(),
            })?;
        }
        Ok(last)
    }

    /// Sends a request until its response is not listed under `again`.
    fn poll(&self, operation: &Operation, output: &mut Page) -> Result<Continuation, StepFailure> {
        *output = self.send(operation)?;
        loop {
            let has_time = Instant::now() + POLL_PAUSE < self.deadline && !(self.cancelled)();
            match operation.continuation(output.status, &output.text) {
                Continuation::Again if has_time => {
                    std::thread::sleep(POLL_PAUSE);
                    match self.send(operation) {
                        Ok(response) => *output = response,
                        // The deadline has cut the last poll short.
                        Err(_) if Instant::now() >= self.deadline => {}
                        Err(failure) => return Err(failure),
                    }
                }
                Continuation::Again => return Err(StepFailure::unusable("timeout while polling")),
                Continuation::Failed => return Err(StepFailure::Status(output.status)),
                success => return Ok(success),
            }
        }
    }

    fn send(&self, operation: &Operation) -> Result<Page, StepFailure> {
        let Self { operator, seat, .. } = *self;
        let timeout = self.deadline.saturating_duration_since(Instant::now());
        let SystemConfig { folder, description, ready_headers, .. } = &operator.config;
        let fill =
            |text: &str, escape| seat.fill_escaped(text, escape).map_err(StepFailure::unusable);
        let request = fill(&operation.request.send, escape_for_url)?;
        let body = operation.request.body.as_deref().unwrap_or_default();
        let body = fill(body, escape_in_body(body))?;
        let header =
            |(name, value): (&String, &String)| Ok((name.clone(), fill(value, str::to_owned)?));
        let headers =
            operation.headers.iter().map(header).collect::<Result<Vec<_>, StepFailure>>()?;
        let line = RequestLine::parse(&request)
            .ok_or_else(|| StepFailure::unusable("expected a method and a path"))?;
        let client_port = || {
            targets_clients::drivers::port(&description.system, &description.direct_client(), seat)
        };
        let port = line.port.map_or_else(client_port, Ok).map_err(StepFailure::unusable)?;
        let address = SocketAddr::new(seat.nodes[seat.me].ip(), port);
        let probe = HttpProbe::new(folder, &description.client, ready_headers);
        let probe = probe.and_then(|it| it.with_content(&headers, body));
        let probe = probe.map_err(StepFailure::unusable)?;
        // Entering the clients' network is for good, so it takes a thread.
        let response = std::thread::scope(|scope| {
            let fetch = || {
                operator
                    .network
                    .enter()
                    .ok()
                    .and_then(|()| probe.fetch(line.method, address, line.path, timeout))
            };
            scope.spawn(fetch).join().ok().flatten()
        });
        response.ok_or_else(|| StepFailure::Unusable(format!("no response from {address}")))
    }
}

/// Saves all of these values, or none.
pub(super) fn save_values(
    saves: &BTreeMap<String, Source>,
    node: NodeId,
    output: &Page,
) -> Result<(), StepFailure> {
    let mut values = Vec::new();
    for (name, source) in saves {
        let value = saving::find(source, output)
            .map_err(|error| StepFailure::Unusable(format!("cannot save {name}: {error}")))?;
        values.push((name, value));
    }
    for (name, value) in values {
        saved_values::save_on_node(node.0.into(), name, &value);
    }
    Ok(())
}
