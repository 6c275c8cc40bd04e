//! Watches the calls of a project's containers during a cut, for [`targets_linux::relays`].

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, OwnedFd};
use targets_core::environment::Crossing;
use targets_core::links::LinkMatrix;
use targets_linux::interfaces::own_addresses;
use targets_linux::namespace::run_in;
use targets_linux::relays::{Call, CallWatch, Member, Outsider, Parties, Scope, separates_nodes};
use targets_linux::switch::Directory;

/// What stands for all programs of the engine's machine.
const HOST: &str = "host";

#[derive(Debug, Default)]
pub(crate) struct RelayWatch {
    /// By id. One that has ended has no namespace, and keeps its calls until they are taken.
    containers: BTreeMap<String, Container>,
    /// The links, while they separate nodes.
    cut: Option<LinkMatrix>,
}

#[derive(Debug)]
pub(crate) enum Role {
    /// The position of a node.
    Node(usize),
    /// The name of another service.
    Outsider(String),
}

#[derive(Debug)]
struct Container {
    role: Role,
    namespace: Option<OwnedFd>,
    addresses: Vec<IpAddr>,
    watch: Option<CallWatch>,
    /// Those from before its last start.
    earlier_calls: Vec<Call>,
}

impl Container {
    fn take_calls(&mut self) -> Vec<Call> {
        let mut calls = std::mem::take(&mut self.earlier_calls);
        calls.extend(self.watch.iter().flat_map(CallWatch::take));
        calls
    }
}

impl RelayWatch {
    /// A container runs in this network namespace, which may be a new one.
    pub(crate) fn add(&mut self, id: &str, role: Role, namespace: OwnedFd) -> io::Result<()> {
        let addresses = run_in(namespace.as_fd(), || Ok(own_addresses()?))?;
        let earlier_calls = self.containers.get_mut(id).map_or_default(Container::take_calls);
        let namespace = Some(namespace);
        let container = Container { role, namespace, addresses, watch: None, earlier_calls };
        self.containers.insert(id.to_owned(), container);
        Ok(())
    }

    /// Lets go of the namespace of a container that has ended.
    pub(crate) fn remove(&mut self, id: &str) {
        if let Some(container) = self.containers.get_mut(id) {
            container.earlier_calls = container.take_calls();
            (container.namespace, container.watch) = (None, None);
        }
    }

    pub(crate) fn set_links(&mut self, matrix: &LinkMatrix) {
        self.cut = separates_nodes(matrix).then(|| matrix.clone());
        if self.cut.is_none() {
            for container in self.containers.values_mut() {
                (container.watch, container.earlier_calls) = (None, Vec::new());
            }
        }
    }

    /// During a cut, starts the watches that are missing.
    pub(crate) fn start_watches(&mut self, directory: &Directory) -> io::Result<()> {
        if self.cut.is_none() {
            return Ok(());
        }
        let members = directory.endpoints.iter().flatten().flat_map(|it| &it.addresses);
        let members = BTreeSet::from_iter(members.copied());
        for container in self.containers.values_mut().filter(|it| it.watch.is_none()) {
            let Some(namespace) = &container.namespace else { continue };
            let peers = match container.role {
                Role::Node(_) => members.clone(),
                Role::Outsider(_) => BTreeSet::new(),
            };
            let start = || CallWatch::start(Scope { peers, shared_host: None });
            container.watch = Some(run_in(namespace.as_fd(), start)?);
        }
        Ok(())
    }

    pub(crate) fn take_crossings(&mut self, directory: &Directory) -> Vec<Crossing> {
        let Some(matrix) = &self.cut else { return Vec::new() };
        let endpoints = matrix.endpoints().zip(&directory.endpoints);
        let mut members = Vec::from_iter(endpoints.map(|(endpoint, attachment)| Member {
            endpoint,
            addresses: attachment.as_ref().map_or_default(|it| it.addresses.clone()),
            published: attachment.as_ref().map_or_default(|it| it.published.clone()),
            calls: Vec::new(),
        }));
        let addresses = own_addresses().unwrap_or_default();
        let mut outsiders = vec![Outsider { name: HOST.to_owned(), addresses, calls: None }];
        for container in self.containers.values_mut() {
            let (calls, addresses) = (container.take_calls(), container.addresses.clone());
            match &container.role {
                Role::Node(position) => {
                    members[*position].calls = calls;
                    members[*position].addresses = addresses;
                }
                Role::Outsider(name) => {
                    outsiders.push(Outsider { name: name.clone(), addresses, calls: Some(calls) });
                }
            }
        }
        Parties { members: &members, outsiders: &outsiders }.crossings(matrix)
    }
}
