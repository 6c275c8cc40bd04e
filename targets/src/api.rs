//! What this crate exports from the inner crates. An item of those is public only if it is listed.

/// Where nodes serve now.
pub mod address_book {
    pub use targets_core::address_book::AddressBook;
}

/// Which targets there are.
pub mod catalogue {
    pub use targets_systems::catalogue::{
        Breaks, Interface, PlantedBug, TARGETS, Target, TargetOption, add, all, example, target,
    };
}

/// Clients: one method that matters.
pub mod client {
    pub use targets_core::client::{AnyClient, Client, DynClient};
}

/// Faults of single TCP connections.
pub mod connections {
    pub use targets_core::connections::{ConnectionEffect, ConnectionFault, Hit, Hits, Replies};
}

/// The primitives that faults are built from, and how they say what they saw.
pub mod environment {
    pub use targets_core::environment::{
        CONTACT_LOST, Capabilities, Clock, Disk, Environment, EnvironmentError, FaultAction,
        FaultKind, LinkCounters, LinkSeen, MemberChange, NodeEvent, NodeNews, ProcessSeen, Reason,
        SUPERVISOR_RESTART, Strobe,
    };
}

/// Events of real nodes, which are seen without instrumenting them, and at which faults can be
/// injected.
pub mod events {
    pub use targets_core::events::{
        ArmedTrigger, Event, EventCount, EventHub, FileDamage, FileOperation, Trigger, mask_line,
        mask_path,
    };
}

/// Keys that nobody has used.
pub mod fresh_keys {
    pub use targets_core::fresh_keys::FreshKeys;
}

/// Commands of a system file that read the state of a running cluster.
pub mod inspection {
    pub use targets_core::inspection::{CommandResult, Evaluation, Query, StartQuery};
}

/// What a system can be asked.
pub mod interfaces {
    pub use targets_core::interfaces::{Answer, Interface, Reply, Request, Value};
    /// The `bank` interface: accounts that money is moved between.
    pub mod bank {
        pub use targets_core::interfaces::bank::{BankRequest, request};
    }
    /// The `broadcast` interface: a message that one node is given reaches all nodes.
    pub mod broadcast {
        pub use targets_core::interfaces::broadcast::request;
    }
    /// The `commands` interface.
    pub mod commands {
        pub use targets_core::interfaces::commands::{RUN, When};
    }
    /// The `commit` interface: transactions that every node takes part in.
    pub mod commit {
        pub use targets_core::interfaces::commit::{CommitRequest, decided, request};
    }
    /// The `consensus` interface: one value is decided for each key, once and for all.
    pub mod consensus {
        pub use targets_core::interfaces::consensus::{ConsensusRequest, request};
    }
    /// The `counter` interface: numbers that are added to, one for each key.
    pub mod counter {
        pub use targets_core::interfaces::counter::{CounterRequest, request};
    }
    /// The `ids` interface: numbers that nobody else is given.
    pub mod ids {
        pub use targets_core::interfaces::ids::{IdsRequest, request};
    }
    /// The `kv` interface: a register per key, with read, write and compare-and-set.
    pub mod kv {
        pub use targets_core::interfaces::kv::{
            KvRequest, KvResponse, answer, open, outcome, request,
        };
    }
    /// The `lock` interface.
    pub mod lock {
        pub use targets_core::interfaces::lock::{LockRequest, request};
    }
    /// The `log` interface: append-only logs, one for each key.
    pub mod log {
        pub use targets_core::interfaces::log::{LogRequest, POLL_MAX, request};
    }
    /// The `queue` interface: queues, one for each key.
    pub mod queue {
        pub use targets_core::interfaces::queue::{QueueRequest, request};
    }
    /// The `set` interface: sets that elements are added to, one for each key.
    pub mod set {
        pub use targets_core::interfaces::set::{SetRequest, request};
    }
    /// The `topic` interface.
    pub mod topic {
        pub use targets_core::interfaces::topic::{
            TopicRecord, TopicRequest, committed, read, request,
        };
    }
    /// The `txn` interface.
    pub mod txn {
        pub use targets_core::interfaces::txn::{Micro, TxnRequest, op, request};
    }
}

/// The client of the `kv` interface, for nodes that answer with `kv::KvResponse` whatever form
/// their requests have.
pub mod kv_client {
    pub use targets_core::kv_client::{KvClient, KvClientOptions};
}

/// The link matrix: how every directed pair of endpoints is connected.
pub mod links {
    pub use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
}

/// The state machine that replicated logs drive.
pub mod machine {
    pub use targets_systems::machine::{LockQueues, StateMachine, Store};
}

/// The driver that steps a protocol on a real machine.
pub mod node {
    pub use targets_core::node::{
        DISK_COMES, DiskProbe, DiskStep, InProcessNode, LOSES_POWER, NODES_MAX,
        NOTES_PER_SECOND_MAX, NodeConfig, NodeError, Status, StatusSink, WalError, Wiring,
        await_disk, drive, parse_status, run,
    };
    /// The client's end of a connection to a node.
    pub mod call {
        pub use targets_core::node::call::{CallError, Connection};
    }
    /// What travels over a connection: frames, and the hello that opens it.
    pub mod wire {
        pub use targets_core::node::wire::{
            CLIENT_FRAME_BYTES_MAX, Caller, FrameDecoder, FrameError, HEADER_BYTES,
            HELLO_BYTES_MAX, Hello, PEER_FRAME_BYTES_MAX, RequestNumber, append_frame, decode,
            encoded, frame,
        };
    }
}

/// The names that a user gave to nodes.
pub mod node_names {
    pub use targets_core::node_names::{NodeLabel, install, installed, selectors};
}

/// Parts that several protocols are made of.
pub mod parts {
    /// One copy of the data.
    pub mod data {
        pub use targets_systems::parts::data::{Data, Saved, Snapshot, Taken};
    }
    /// What a copy of the data has done.
    pub mod history {
        pub use targets_systems::parts::history::{Beginning, Entry, History, Position};
    }
    /// Leases between nodes whose clocks may run up to a quarter too fast or too slow.
    pub mod lease {
        pub use targets_systems::parts::lease::{LEASE_PERCENT, lease_ns};
    }
    /// Nodes that begin again without their disks.
    pub mod lives {
        pub use targets_systems::parts::lives::{Lives, Newcomer, Past};
    }
    /// How the nodes of a cluster talk to their observer, and what they write down.
    pub mod observed {
        pub use targets_systems::parts::observed::{Observed, Record, Recovered, Word};
    }
    /// Who belongs to the cluster and who comes first, decided in one place.
    pub mod observer {
        pub use targets_systems::parts::observer::{
            News, Observer, Report, View, copies, lease_ns, seat,
        };
    }
    /// Majorities: any two of them have a node in common.
    pub mod quorum {
        pub use targets_systems::parts::quorum::{majority, reached, reached_among};
    }
    /// A node that is to be a member again.
    pub mod rejoining {
        pub use targets_systems::parts::rejoining::Rejoining;
    }
    /// Sessions.
    pub mod session {
        pub use targets_systems::parts::session::{Asked, Told};
    }
    /// One step of a node.
    pub mod step {
        pub use targets_systems::parts::step::Step;
    }
}

/// What a power failure can leave of a node's files.
pub mod persistence {
    pub use targets_core::persistence::{
        CrashReport, CrashState, DiskModel, DiskOptions, DiskReply, DiskRequest, PowerFailures,
        Recording, Rewinder, Rewrite, Survivors, SurvivorsError, UnknownDiskModel,
    };
}

/// The door between a protocol and whatever steps it.
pub mod protocol {
    pub use targets_core::protocol::{Context, Effect, Input, Note, Protocol, RequestId};
}

/// The client of real nodes, for every system and every interface.
pub mod remote_client {
    pub use targets_core::remote_client::{ClientOptions, Language, RemoteClient, Through};
}

/// Masks the values of `{env:NAME}` in everything that a system under test says.
pub mod secrets {
    pub use targets_core::secrets::{MASK, mask};
}

/// One seed a run; every component draws from its own named stream.
pub mod seed {
    pub use targets_core::seed::{Seed, Stream};
}

/// What a protocol has to say to be put on trial in the simulated world.
pub mod service {
    pub use targets_core::service::{Answer, Serves, Service};
}

/// Memory in large pages, for the large tables of long histories.
pub mod sys {
    pub use targets_core::sys::{LargePages, with_block_cache};
}

/// A bundled system as everybody else sees it.
pub mod system {
    pub use targets_core::system::{
        Breaks, Bundled, ClientSeat, Draw, PlantedBug, Setup, SetupError, SimulationSpec, System,
        Target, TargetOption,
    };
    pub use targets_systems::Of;
}

/// The bundled systems.
pub mod systems {
    /// A cache in every node, in front of one store.
    pub mod cache {
        pub use targets_systems::bundled::cache::{
            Bug, Cache, Config, Message, Record, TARGET, Timer, Writes,
        };
    }
    /// Chain replication.
    pub mod chain {
        pub use targets_systems::bundled::chain::{
            Bug, Chain, Config, Message, Record, TARGET, Timer,
        };
    }
    /// A lock service: coarse locks that sessions hold, on a replicated log.
    pub mod chubby {
        pub use targets_systems::bundled::chubby::{Bug, Cell, Chubby, Rules, TARGET};
    }
    /// A distributed file system.
    pub mod filestore {
        pub use targets_systems::bundled::filestore::{
            Bug, Chunk, ChunkId, Config, FileName, FileStore, Message, Record, TARGET, Timer,
        };
    }
    /// Gossip.
    pub mod gossip {
        pub use targets_systems::bundled::gossip::{
            Bug, Change, Config, Exchange, Gossip, Health, Member, Message, Said, TARGET, Timer,
            Update,
        };
    }
    /// MapReduce.
    pub mod mapreduce {
        pub use targets_systems::bundled::mapreduce::{
            Bug, Config, FileName, Job, MapReduce, Message, Pair, Record, State, TARGET, TaskId,
            Timer,
        };
    }
    /// Multi-Paxos.
    pub mod multipaxos {
        pub use targets_systems::bundled::multipaxos::{
            ACCEPT_BYTES_MAX, ACCEPT_COMMANDS_MAX, Accepted, Ballot, Body, Bug, Command, Config,
            FRESH_TIMEOUT_MS_MAX, FRESH_TIMEOUT_MS_MIN, IN_FLIGHT_MAX, Lives, MARK_EVERY_SLOTS,
            Message, MultiPaxos, OPEN_BYTES_MAX, OPEN_SLOTS_MAX, PLACES, Reads, Record,
            SLOTS_AHEAD_MAX, SNAPSHOT_KEYS_PER_SLOT, SNAPSHOT_RESEND_TIMEOUTS, Slot, Snapshot,
            Stamp, TARGET, Timer,
        };
    }
    /// Paxos for each key.
    pub mod paxos {
        pub use targets_systems::bundled::paxos::{
            Accepted, Acceptor, AskedFirst, Ballot, Body, Bug, DOUBLINGS_MAX, EXPIRES_MS,
            JOIN_AGAIN_MS, KEYS_MAX, PAST_MAX, PATIENCE_MS, PLACES, Paxos, PaxosConfig,
            PaxosMessage, PaxosRecord, PaxosTimer, Proposal, REQUESTS_MAX, REST_NS_MIN,
            RoundMessage, TARGET,
        };
    }
    /// Primary and backup: one node does what clients ask, and sends it to the others.
    pub mod primary_backup {
        pub use targets_systems::bundled::primary_backup::{
            Asked, Bug, Config, FAILOVER, Message, PrimaryBackup, Reads, Record, Replication,
            TARGET, Timer, Told, draw_patience,
        };
    }
    /// Raft: a replicated log that elects its leader, as a pure state machine.
    pub mod raft {
        pub use targets_systems::bundled::raft::{
            APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, AppendOutcome, Applied, Asked, Body, Bug,
            Command, ELECTION_TIMEOUT, Entry, FRESH_TIMEOUT_MS_MAX, FRESH_TIMEOUT_MS_MIN,
            HEARTBEAT, HardState, IN_FLIGHT_MAX, Index, JOIN_LAG_ENTRIES_MAX, JOIN_TIMEOUTS,
            LEASE_PERCENT, LONG_LEASE_PERCENT, LONGEST_WAIT_PERCENT, LogBody, LogCommand, LogEntry,
            LogMessage, LogRecord, LogSnapshot, Logged, Machine, PLACES, Position, READS,
            RELEASE_EVERY_HEARTBEATS, REQUESTS_WAITING_MAX, Raft, RaftConfig, RaftMessage,
            RaftRecord, RaftRequest, RaftTimer, Reads, Replica, ReplicaConfig, Replicated,
            SNAPSHOT_EVERY, SNAPSHOT_KEYS_MAX, SNAPSHOT_RESEND_TIMEOUTS, Snapshot, Stamp, TARGET,
            Term, Timed,
        };
    }
    /// A replicated log.
    pub mod replicated_log {
        pub use targets_systems::bundled::replicated_log::{
            Applied, Batch, Bug, Command, Config, Message, Number, Positions, Record,
            ReplicatedLog, Stamp, TARGET, Timer, TxnId,
        };
    }
    /// Sagas: a transfer is two steps on two nodes, each of which is final at once.
    pub mod saga {
        pub use targets_systems::bundled::saga::{
            Bug, Config, Leg, Mark, Message, Phase, Record, Saga, SagaId, State, Style, TARGET,
            Timer, Transfer,
        };
    }
    /// The lock that people build on a key with an expiry.
    pub mod setnx_lock {
        pub use targets_systems::bundled::setnx_lock::{
            Answer, Bug, CallId, Command, Keys, LEASE_PERCENT, Mode, SetnxConfig, SetnxLock,
            SetnxMessage, SetnxRecord, SetnxTimer, TARGET,
        };
    }
    /// A sharded key-value store.
    pub mod sharded_kv {
        pub use targets_systems::bundled::sharded_kv::{
            Bug, Command, Config, Leaving, Message, Outcome, Prepared, Record, SLOTS, Shard,
            ShardConfig, ShardState, ShardedKv, Slot, TARGET, Timer, TxnId, slot_of,
        };
    }
    /// Three-phase commit: participants do not wait for a coordinator that is gone.
    pub mod three_phase_commit {
        pub use targets_systems::bundled::three_phase_commit::{TARGET, ThreePhaseNode};
    }
    /// Two-phase commit: several nodes do a transaction, or none of them does.
    pub mod two_phase_commit {
        pub use targets_systems::bundled::two_phase_commit::{
            Accounts, Bug, Config, Decision, Held, Message, Name, Names, No, Node, PLACES, Phases,
            Record, State, TARGET, Tick, Time, Txn, TxnId, Work,
        };
    }
    /// Optimistic locking: nobody is kept out.
    pub mod version_lock {
        pub use targets_systems::bundled::version_lock::{
            Bug, TARGET, VersionLock, Versioned, Versions,
        };
    }
    /// Viewstamped Replication: a replicated log whose nodes take turns as primary.
    pub mod viewstamped {
        pub use targets_systems::bundled::viewstamped::{
            Body, Bug, Config, Message, Record, State, TARGET, Timer, Viewstamped,
        };
    }
    /// ZAB, the protocol of ZooKeeper.
    pub mod zab {
        pub use targets_systems::bundled::zab::{
            Asked, Body, Bug, Config, Message, Past, Reads, Record, TARGET, Timer, Told, Vote, Zab,
        };
    }
}

/// What clients and nodes say to each other, for people who look for a mistake in a description.
pub mod tap {
    pub use targets_core::tap::Tap;
}

/// Small parts of what users type, for every crate that reads some.
pub mod user_input {
    pub use targets_core::user_input::{DurationError, nearest, parse_duration, unknown_name};
}

/// A map for few entries, such as one for each node or for each request under way.
pub mod vec_map {
    pub use targets_core::vec_map::{Entry, Iter, VecMap};
}

/// Where nodes run.
pub mod environments {
    /// A cluster of real nodes, wherever they run.
    pub mod cluster {
        pub use targets_linux::cluster::{
            Announcer, ClientsNetwork, ClusterError, ClusterSpec, Deployment, FATAL_SIGNALS,
            LOG_GAP, LogWatch, NODE_PORT, NODES_MAX, NodeFile, NodeSpec, RealCluster,
            recording_time_ns, stamped_log, without_stamp,
        };
    }

    /// Docker.
    pub mod docker {
        pub use targets_docker::{
            HostPaths, Own, Prepared, RUN_LABEL, end_own_run, end_run, undo_in_container,
        };
        /// Test commands in containers: which there are, and running one.
        pub mod commands {
            pub use targets_docker::commands::{Ended, FOLDER, Found, find};
        }
        /// Services of somebody's compose file.
        pub mod compose {
            pub use targets_docker::compose::{
                ComposeError, SERVICE, Services, find, is_starting, running, select_project,
                set_right,
            };
        }
        /// What the engine of this machine grants, tried out and not guessed.
        pub mod doctor {
            pub use targets_docker::doctor::{Finding, attempt_inside, examine};
        }
        /// The Engine's API over its socket, as far as it is needed.
        pub mod engine {
            pub use targets_docker::engine::{Engine, EngineError};
        }
        /// The gate: the first program of a service whose volumes can fail.
        pub mod gate {
            pub use targets_docker::gate::{DIRECTORY, FLAG, PROGRAM, pass};
        }
        /// What happens outside.
        pub mod outer {
            pub use targets_docker::outer::{Controller, Ended, Errand};
        }
        /// Compose projects that are started for one run.
        pub mod project {
            pub use targets_docker::project::{
                Volume, containers, own_volumes, register, registered, remove,
            };
        }
    }

    /// Nodes in the pods of one Kubernetes namespace, reached through the user's `kubectl`.
    pub mod kubernetes {
        pub use targets_kubernetes::{
            AGENT_FLAG, Access, BundledPods, Deletion, IN_CLUSTER, Kubectl, KubernetesError,
            OPT_IN_LABEL, PodSelector, Right, SelectedPod, SelectionOptions, Workload,
            WorkloadSpec, check_admission, remove_leftovers, role, serve, supported,
        };
    }

    /// The Linux mechanisms that the environments share.
    pub mod linux {
        pub use targets_linux::{may_have_missed_syncs, report_syncs};
        /// The enclosure: a process namespace around the controller and all its nodes.
        pub mod enclosure {
            pub use targets_linux::enclosure::{Enclosed, Ended, Entered, enter};
        }
        /// What a machine refuses, why, and how to get it.
        pub mod refusal {
            pub use targets_linux::refusal::{Facts, Piece, Refused};
        }
    }

    /// The environment `local`: every node is a process on this machine.
    pub mod local {
        pub use targets_linux::local::{Loopback, Namespaces, supported};
        /// What `tribunal doctor` wants to know.
        pub mod doctor {
            pub use targets_linux::local::doctor::{Finding, State, beside, examine};
        }
    }

    /// The environment `sim`.
    pub mod sim {
        pub use targets_core::sim::{
            Advanced, Calm, Completion, FaultCommands, ProgramOutput, ServerOptions,
            SimulatedServers, Simulation, World, WorldSpec,
        };
    }

    /// Hosts of somebody's own, reached by SSH.
    pub mod ssh {
        pub use targets_ssh::{
            DEFAULT_POLICY, Facts, Grants, HOST_IN_USE, Host, HostSettings, Hosts, LEASE,
            POLICY_FLAG, Policy, ReachError, Ready, Running, Survey, Wanted, check_service,
            connect, keep_service, login_of, reach, reach_with, serve_host, serve_packets,
            serve_with_policy, steps, supported,
        };
        /// What the user's own SSH client knows of a host.
        pub mod client {
            pub use targets_ssh::client::Known;
        }
    }

    /// Unmodified programs in deterministic virtual time, for the simulator.
    pub mod virtual_time {
        pub use targets_tracer::virtual_time::{MACHINE_FLAG, serve_machine, why_unavailable};
    }
}

#[doc(hidden)]
pub mod threads {
    pub use targets_core::threads::{at_once, spawn, try_spawn};
}
