//! A headless Chromium that tests can click in, over the `DevTools` protocol on a pipe.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use test_support::prerequisite::{Prerequisite, require, why_command_fails};

const PROGRAMS: [&str; 4] =
    ["chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"];

/// Only a hung page takes this long, even on a busy machine.
const DEADLINE: Duration = Duration::from_secs(120);

pub(crate) struct Browser {
    process: Child,
    messages: Receiver<Value>,
    session: Value,
    last_id: u64,
    _profile: tempfile::TempDir,
}

impl Browser {
    /// Nothing if the machine has no browser, and may lack one.
    pub(crate) fn start() -> Option<Self> {
        let found = PROGRAMS.into_iter().find(|it| why_command_fails(&[it, "--version"]).is_none());
        let why_missing = found.is_none().then(|| format!("none of {} runs", PROGRAMS.join(", ")));
        let program = require(Prerequisite::Browser, why_missing).then_some(found)??;
        let profile = tempfile::tempdir().unwrap();
        // The protocol is spoken on descriptors 3 and 4.
        let mut process = Command::new("sh")
            .args(["-c", r#"exec "$0" "$@" 3<&0 4>&1 >/dev/null"#, program])
            .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"])
            .args(["--no-first-run", "--disable-background-networking", "--remote-debugging-pipe"])
            .args(["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server"])
            .args(["--window-size=1440,900", "--force-prefers-reduced-motion"])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let (output, (sender, messages)) = (process.stdout.take().unwrap(), channel());
        std::thread::spawn(move || {
            let mut texts = BufReader::new(output).split(0).map_while(Result::ok);
            texts.try_for_each(|text| sender.send(serde_json::from_slice(&text).unwrap()))
        });
        let mut browser =
            Self { process, messages, session: Value::Null, last_id: 0, _profile: profile };
        let tab = browser.call("Target.createTarget", &json!({ "url": "about:blank" }));
        let attach = json!({ "targetId": tab["targetId"], "flatten": true });
        browser.session = browser.call("Target.attachToTarget", &attach)["sessionId"].clone();
        Some(browser)
    }

    fn call(&mut self, method: &str, params: &Value) -> Value {
        self.last_id += 1;
        let mut request = json!({ "id": self.last_id, "method": method, "params": params });
        if !self.session.is_null() {
            request["sessionId"] = self.session.clone();
        }
        write!(self.process.stdin.as_ref().unwrap(), "{request}\0").unwrap();
        loop {
            let message = self.messages.recv_timeout(DEADLINE).expect(method);
            if message["id"] == self.last_id {
                return message["result"].clone();
            }
        }
    }

    pub(crate) fn open(&mut self, url: &str) {
        self.call("Page.navigate", &json!({ "url": url }));
    }

    /// The value of an expression, in which `$` finds an element; null if it throws.
    pub(crate) fn evaluate(&mut self, expression: &str) -> Value {
        let expression = format!("(($) => {expression})((it) => document.querySelector(it))");
        let params = json!({ "expression": expression, "returnByValue": true });
        self.call("Runtime.evaluate", &params)["result"]["value"].clone()
    }

    pub(crate) fn wait_until(&mut self, condition: &str) {
        let began = Instant::now();
        while self.evaluate(&format!("Boolean({condition})")) != true {
            assert!(began.elapsed() < DEADLINE, "never true: {condition}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Clicks with the mouse, so an element that is hidden or covered is missed as by a user.
    pub(crate) fn click(&mut self, selector: &str) {
        self.wait_until(&format!("document.readyState == 'complete' && $({selector:?})"));
        let centre = self.evaluate(&format!(
            "{{ const it = $({selector:?}); it.scrollIntoView({{block: 'center'}}); \
             const box = it.getClientRects()[0]; \
             return [box.x + box.width / 2, box.y + box.height / 2]; }}"
        ));
        for kind in ["mousePressed", "mouseReleased"] {
            let (x, y) = (&centre[0], &centre[1]);
            let event = json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1 });
            self.call("Input.dispatchMouseEvent", &event);
        }
    }

    pub(crate) fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", &json!({ "text": text }));
    }
}

impl Drop for Browser {
    /// A browser whose pipe is closed ends with all its processes.
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        while self.messages.recv_timeout(Duration::from_secs(10)).is_ok() {}
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
