//! What the disk of a node can be asked, wherever it is.

use super::{CrashReport, DiskModel, Recording, Rewrite};
use checkers_core::value_path::trace::Trace;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;

/// How a disk behaves during a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DiskOptions {
    /// What survives a power failure.
    pub model: DiskModel,
    /// Whether it keeps a [`Recording`].
    pub records: bool,
    /// After its nth power failure, the data is copied to this absolute path followed by `-n`.
    pub image_prefix: Option<OsString>,
    /// Whether it records its operations, with the markers of values.
    #[serde(default)]
    pub traces_markers: bool,
    /// Whether that trace also has call stacks, if the node is a real process.
    #[serde(default)]
    pub records_stacks: bool,
}

/// An order for a disk.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DiskRequest {
    /// Before the node's first start.
    Configure(DiskOptions),
    /// Answered with [`DiskReply::PowerFailures`].
    ListPowerFailures,
    /// Ends the recording of a dead node, and begins the next one.
    TakeRecording,
    /// Puts the files of a dead node into another state.
    Rewrite(Rewrite),
    /// Copies the data of a dead node to this absolute path.
    Export(OsString),
    /// Makes everything durable that a running node has written so far.
    Sync,
    /// Answered with [`DiskReply::MarkerTrace`].
    ReadMarkerTrace,
    /// Copies the data to this absolute path, unless that exists or they take more bytes than this.
    ExportIfSmall(OsString, u64),
}

/// What a disk answers.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "each variant is named after its contents")]
pub enum DiskReply {
    #[default]
    Done,
    PowerFailures(PowerFailures),
    Recording(Box<Recording>),
    MarkerTrace(Trace),
}

/// The power failures of a disk. Losing the pages of a failed sync counts as one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PowerFailures {
    /// The last ones, each with its number.
    pub reports: Vec<(u32, CrashReport)>,
    /// How many asked for a numbered state.
    pub states_tried: u64,
    /// How many distinct states those could have left.
    pub states_known: u64,
    /// Whether the disk wrote unsynced data back because of its memory limit.
    pub has_reached_limit: bool,
    /// Whether a call that may have been `msync` was taken to cover its whole file.
    pub has_unknown_sync_range: bool,
}
