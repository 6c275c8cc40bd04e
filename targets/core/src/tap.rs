//! What clients and nodes say to each other, for people who look for a mistake in a description.

use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Somebody who reads along.
#[derive(Clone, Debug, Default)]
pub struct Tap {
    exchanges: Arc<Mutex<Vec<(String, String)>>>,
    has_no_client: Arc<AtomicBool>,
}

impl Tap {
    /// Notes a request and its answer.
    pub fn note(&self, sent: String, heard: String) {
        let [sent, heard] = [sent, heard].map(|text| crate::secrets::mask(&text).into_owned());
        self.exchanges.lock().push((sent, heard));
    }

    /// Notes that a client program could not be started, which an outcome says only as text.
    pub fn note_no_client(&self) {
        self.has_no_client.store(true, Ordering::Relaxed);
    }

    /// Whether that was noted since the last call.
    pub fn take_no_client(&self) -> bool {
        self.has_no_client.swap(false, Ordering::Relaxed)
    }

    /// What was said since the last call.
    pub fn take(&self) -> Vec<(String, String)> {
        std::mem::take(&mut *self.exchanges.lock())
    }
}
