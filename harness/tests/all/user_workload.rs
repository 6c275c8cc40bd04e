//! Operations and a checker of the user's own: the seat reservations of `suites/seats`.

use crate::real_servers::Descriptions;
use crate::support::machine::require_python_servers;
use crate::support::tribunal;
use std::fs;

const FLAGS: &str = "--faults none --time 4s --settle 100ms";

#[test]
fn a_double_booking_is_found_and_shown_in_the_report() {
    if !require_python_servers() {
        return;
    }
    let seats = Descriptions::of("seats");
    // So few seats are sold out at once, which is no outage.
    seats.edit("correct.toml", "1..500", "1..9");
    seats.expect(0, "correct.toml", FLAGS);
    // Among many seats, two clients might never ask for the same free one at once.
    seats.edit("racy.toml", "1..500", "1..5");
    seats.edit(
        "server.py",
        "    with lock:\n        if not",
        "    threading.Event().wait(0.05)\n    with lock:\n        if not",
    );
    let text = seats.expect(1, "racy.toml", FLAGS);
    assert!(text.contains("was sold twice") && text.contains("reserve {\"passenger\""), "{text}");
    let report =
        fs::read_to_string(seats.0.path().join("store/latest/report.html")).expect("a report");
    assert!(report.contains("was sold twice"));
    // A stored run has its verdict without the checker.
    seats.write("checker.py", "raise SystemExit(9)");
    assert_eq!(tribunal(seats.0.path(), &["check", "latest"]).0, 1);
}

#[test]
fn a_checker_without_a_verdict_and_a_service_that_refuses_everything_never_pass() {
    if !require_python_servers() {
        return;
    }
    let seats = Descriptions::of("seats");
    seats.edit("server.py", "201 if", "409 if");
    let text = seats.expect(2, "correct.toml", FLAGS);
    assert!(text.contains("too little progress"), "{text}");
    for checker in ["raise KeyError('seat')", "print('fine')", "print('{\"valid\": \"yes\"}')"] {
        let seats = Descriptions::of("seats");
        seats.write("checker.py", checker);
        let text = seats.expect(2, "correct.toml", "--faults none --time 1s --settle 100ms");
        assert!(text.contains("UNKNOWN: the checker"), "{text}");
    }
}

#[test]
fn a_socket_file_outside_the_data_directory_is_named() {
    if !require_python_servers() {
        return;
    }
    for (path, is_shared) in [("'own.sock'", true), ("sys.argv[2] + '/own.sock'", false)] {
        let seats = Descriptions::of("seats");
        let connect = format!(
            "import socket, sys\nlistener, client = [socket.socket(socket.AF_UNIX) for _ in 'ab']\n\
             listener.bind({path})\nlistener.listen()\nclient.connect({path})\n\
             accepted = listener.accept()\nimport json"
        );
        let directory = format!("'{}/own", seats.0.path().display());
        seats.edit("server.py", "import json", &connect.replace("'own", &directory));
        let text = seats.expect(0, "correct.toml", "--faults none --time 1s --settle 100ms");
        assert_eq!(text.contains("own.sock, which all runs"), is_shared, "{text}");
    }
}

/// Takes a job, and has its result at the second poll.
const JOBS: &str = r#"
import http.server, sys
polls = {}
class Jobs(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())
    def do_POST(self):
        self.answer(202, '{"job": "%s"}' % self.path.split("/")[2])
    def do_GET(self):
        job = self.path.split("/")[-1]
        polls[job] = polls.get(job, 0) + 1
        if polls[job] == 1 or not job.isdigit():
            return self.answer(202, "")
        is_right = self.headers["Authorization"] == "Bearer made-up-token" and sys.argv[2] == "right"
        self.answer(200, str(int(job) * (2 if is_right else 3)))
http.server.HTTPServer((sys.argv[1], 8080), Jobs).serve_forever()
"#;

const DOUBLES: &str = r#"
import json, sys
done = [it for it in map(json.loads, sys.stdin) if it["type"] == "ok"]
print(json.dumps({"valid": bool(done) and all(it["result"] == 2 * it["value"] for it in done)}))
"#;

const JOBS_FILE: &str = r#"
[system]
name = "jobs"
nodes = 1
start = "python3 jobs.py {ip} MODE"
[client]
http = "http://{ip}:8080"
[workload]
checker = "python3 doubles.py"
[workload.operations.double]
value = "unique"
send = "POST /double/{value}"
ok = [202]
saves = { job = "{body:/job}" }
[workload.operations.double.then]
send = "GET /jobs/{saved:job}"
headers = { Authorization = "Bearer made-up-token" }
again = [202]
ok = { 200 = "{body}" }
"#;

#[test]
fn the_result_of_several_requests_is_checked_and_their_secrets_are_not_stored() {
    if !require_python_servers() {
        return;
    }
    let jobs = Descriptions::of("seats");
    jobs.write("jobs.py", JOBS);
    jobs.write("doubles.py", DOUBLES);
    for (mode, code) in [("right", 0), ("wrong", 1)] {
        jobs.write("jobs.toml", &JOBS_FILE.replace("MODE", mode));
        jobs.expect(code, "jobs.toml", "--faults none --time 2s --rate 20 --settle 100ms");
    }
    let record = fs::read_to_string(jobs.0.path().join("store/latest/run.json")).expect("a record");
    assert!(record.contains("/jobs/{saved:job}") && !record.contains("made-up-token"), "{record}");

    for (from, to, refusal) in [
        ("ok = [202]", "", "each of several requests needs `ok`"),
        ("{saved:job}", "{saved:jbo}", "nothing saves {saved:jbo}"),
    ] {
        jobs.write("jobs.toml", &JOBS_FILE.replace(from, to));
        let text = jobs.expect(64, "jobs.toml", "--dry-run");
        assert!(text.contains(refusal), "{text}");
    }
}

const STEP_WITH_JOB: &str = r#"
[cluster.setup]
request = "POST /double/12345678"
ok = [202]
saves = { first = "{body:/job}" }
contains = "24691356"
retry = 1
[cluster.setup.then]
send = "GET /jobs/{saved:first}"
headers = { Authorization = "Bearer made-up-token" }
again = [202]
"#;

#[test]
fn a_step_polls_for_the_result_of_its_first_request() {
    if !require_python_servers() {
        return;
    }
    let jobs = Descriptions::of("seats");
    jobs.write("jobs.py", JOBS);
    jobs.write("doubles.py", DOUBLES);
    let flags = "--faults none --time 1s --rate 20 --settle 100ms";
    jobs.write("jobs.toml", &(JOBS_FILE.replace("MODE", "right") + STEP_WITH_JOB));
    jobs.expect(0, "jobs.toml", flags);
    let record = fs::read_to_string(jobs.0.path().join("store/latest/run.json")).expect("a record");
    assert!(
        record.contains("/jobs/{saved:first}") && !record.contains("made-up-token"),
        "{record}"
    );

    let directory = jobs.0.path();
    let (code, text) = tribunal(directory, &["replay", "latest"]);
    assert_eq!(code, 0, "{text}");
    jobs.write("jobs.toml", &JOBS_FILE.replace("MODE", "right"));
    let (code, text) = tribunal(directory, &["replay", "latest"]);
    assert!(code == 64 && text.contains("without its headers"), "{text}");

    // Two attempts end long before the step's timeout of a minute.
    jobs.write("jobs.toml", &(JOBS_FILE.replace("MODE", "wrong") + STEP_WITH_JOB));
    let text = jobs.expect(10, "jobs.toml", flags);
    assert!(text.contains("does not contain \"24691356\""), "{text}");
}
