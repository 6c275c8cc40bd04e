//! How an exploration judges the way in which a test ends, on a library inside the test's process.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::require_redis;
use crate::your_system::said;
use std::process::Command;
use tempfile::TempDir;
use test_support::prerequisite::{Prerequisite, require_command};

const SYSTEM: &str = "system.name = 'stock'
effects.run = 'redis-cli -h db lrange reserved 0 -1'
effects.on = 'db'
[roles.db]
start = 'redis-server --protected-mode no --dir {data}'
port = 6379
[checks]
converge-within = '1s'
recover-within = '2s'";
const PRELUDE: &str = "import asyncio, os, pathlib, pytest, unittest, uuid
from stock import Stock, call, encode, reserve_async
def new_item(): return uuid.uuid4().hex
@pytest.fixture
def stock(): return Stock()
";
const LOST_WRITE: &str = "--faults reset-connections --calls RPUSH --fault-length 1s";

struct Project(TempDir);

impl Project {
    fn new() -> Option<Self> {
        let imports = ["/usr/bin/python3", "-c", "import pytest"];
        (require_redis() && require_command(Prerequisite::Python, &imports)).then_some(())?;
        let project = Self(tempfile::tempdir().unwrap());
        project.write("tribunal.toml", SYSTEM);
        project.write("stock.py", include_str!("../own/stock.py"));
        project.write("conftest.py", include_str!("../../python/pytest_tribunal.py"));
        Some(project)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    /// Runs a command line with this test, and asserts the exit code and parts of the output.
    fn run(&self, line: &str, test: &str, (code, parts): (i32, &[&str])) -> String {
        self.write("test_stock.py", &format!("{PRELUDE}{test}\n"));
        let programs = std::path::Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(&self.0).env("PYTHONDONTWRITEBYTECODE", "1");
        let output = shell.env("PATH", format!("{}:/usr/bin:/bin", programs.display())).output();
        let (output, context) = (output.unwrap(), format!("{line}\n{test}"));
        let text = said(&output);
        assert_eq!(output.status.code(), Some(code), "{context}\n{text}");
        assert!(parts.iter().all(|it| text.contains(it)), "{parts:?}: {context}\n{text}");
        text
    }

    fn explore(&self, bug: &str, flags: &str, test: &str, expected: (i32, &[&str])) -> String {
        let flags = format!("--threads 2 --settle 100ms {flags}");
        let line = format!("BUG={bug} tribunal exec --explore {flags} -- python3 -m pytest");
        self.run(&line, test, expected)
    }
}

#[test]
fn a_true_assertion_never_turns_a_lost_write_into_a_pass() {
    let Some(project) = Project::new() else { return };
    let reservation = "def test(stock):\n    stock.reserve(item := new_item())";
    project.explore("swallow", LOST_WRITE, reservation, (1, &["an effect was lost"]));
    for (check, ending) in [
        ("assert stock.has(item)", "failed an assertion"),
        ("stock.has(item) or pytest.fail('missing')", "failed an assertion (Failed: missing)"),
        ("stock.find(item)", "failed (LookupError"),
        ("assert not stock.has_lost_connection", "failed an assertion"),
        (
            "flags = [stock.has_lost_connection]\n    if any(flags): pytest.fail('lost')",
            "(Failed: lost)",
        ),
    ] {
        let test = format!("{reservation}\n    {check}");
        project.explore("swallow", LOST_WRITE, &test, (2, &["an effect is missing", ending]));
        project.explore("none", LOST_WRITE, &test, (0, &["got an error (ConnectionResetError"]));
    }
    let script = "id=$(date +%N); redis-cli -h db rpush reserved $id
        [ -n \"$(redis-cli -h db lpos reserved $id)\" ]";
    project.write("test.sh", script);
    let line = format!("tribunal exec --explore --settle 100ms {LOST_WRITE} -- sh");
    project.run(&format!("{line} test.sh"), "", (2, &["an effect is missing"]));
    project.run(&format!("{line} -e test.sh"), "", (0, &["failed (exited with code 1)"]));
}

#[test]
fn a_check_in_a_loop_or_on_the_broken_connection_does_not_hide_a_loss() {
    let Some(project) = Project::new() else { return };
    let in_loop = "def test(stock):
    for write in (lambda item: call('LPUSH', 'reserved', item), stock.reserve):
        write(item := new_item())
        stock.find(item)";
    let on_broken_connection = "def test(stock):
    stock.reserve(new_item())
    if stock.has_lost_connection: raise OSError('the connection is closed')";
    for test in [in_loop, on_broken_connection] {
        project.explore("swallow", LOST_WRITE, test, (2, &["an effect is missing"]));
        project.explore("none", LOST_WRITE, test, (0, &["got an error (ConnectionResetError"]));
    }
}

#[test]
fn a_returned_error_may_be_raised_before_the_next_call() {
    let Some(project) = Project::new() else { return };
    let test_with = |body: &str| {
        format!(
            "from concurrent.futures import ThreadPoolExecutor
def finish(is_done):
    if not is_done:
        raise RuntimeError('refused')
    call('GET', 'cart')
def test(stock):
    {body}"
        )
    };
    for body in [
        "is_done = stock.try_reserve(new_item())\n    if not is_done: raise RuntimeError",
        "reply = {'id': 1} if stock.try_reserve(new_item()) else {}\n    reply['id']",
        "is_done = stock.try_reserve(new_item())\n    finish(is_done)",
        "results = [stock.try_reserve(it) for it in [new_item()]]\n    finish(all(results))",
        "reply = {'id': 'cart'} if stock.try_reserve(new_item()) else {}\n    stock.has(reply['id'])",
        "if (is_done := stock.try_reserve(new_item())): pass\n    finish(is_done)",
        "is_done = stock.try_reserve(new_item())\n    assert is_done and not stock.has('cart')",
        "future = ThreadPoolExecutor().submit(stock.try_reserve, new_item())
    is_done = future.result()\n    finish(is_done)",
        "for index in range(1200):
        is_done = stock.try_reserve(new_item()) if index == 0 else stock.has('cart') or True
        if not is_done: raise RuntimeError",
    ] {
        let expected = (0, &["NOT TESTED: lost writes after 1 step"][..]);
        project.explore("none", LOST_WRITE, &test_with(body), expected);
    }
}

/// After a lost connection, it sends nothing more. It reports that for all calls but the first.
const CLIENT: &str = "import time, uuid
from stock import Stock
class Client(Stock):
    def save(self):
        if self.has_lost_connection: return None
        self.reserve(item := uuid.uuid4().hex)
        return item
    def load(self, item): return None if self.has_lost_connection else [self.has(item)]
    def get(self, item): return self.load(item)[0]
    def wait_or_load(self, item): return self.load(item) if item else time.sleep(0.2)
    def refresh(self, order): order['row'] = self.load(order['item'])
    def clean_up(self): self.has_lost_connection or self.has('cart')
    def __enter__(self): return self
    def __exit__(self, *error): self.clean_up()
    async def close(self): self.clean_up()
    async def fetch(self, item): return self.load(item)";

fn test_with_client(body: &str) -> String {
    format!(
        "from client import Client
from concurrent.futures import ThreadPoolExecutor
def load(client, item): return client.load(item)
def first(row): return row[0]
async def in_tasks(client, item):
    tasks = [asyncio.create_task(client.fetch(item))]
    return await asyncio.gather(*tasks)
def test():\n    client = Client()\n    {body}"
    )
}

#[test]
fn a_call_that_fails_on_the_broken_connection_counts_as_a_further_call() {
    let Some(project) = Project::new() else { return };
    project.write("client.py", CLIENT);
    for body in [
        "item = client.save()\n    client.get(item)",
        "item = client.save()\n    assert client.load(item)",
        "item = client.save()\n    row = load(client, item)\n    first(row)",
        "item = client.save()\n    first(client.load(item))",
        "item = client.save()\n    asyncio.run(in_tasks(client, item))[0][0]",
        "item = client.save()\n    future = ThreadPoolExecutor().submit(client.load, item)
    assert future.result()",
        "items = [client.save() for _ in range(2)]\n    for item in items: len(item)",
        "item = client.save()\n    for it in (None, item): row = client.wait_or_load(it)\n    row[0]",
    ] {
        let expected = (2, &["an effect is missing"][..]);
        project.explore("swallow", LOST_WRITE, &test_with_client(body), expected);
    }
}

#[test]
fn a_further_call_does_not_count_if_the_failure_was_decided_before_it() {
    let Some(project) = Project::new() else { return };
    project.write(
        "client.py",
        &CLIENT
            .replace("self.reserve(item :=", "is_saved = self.try_reserve(item :=")
            .replace("return item", "return item if is_saved else None"),
    );
    for body in [
        "try: item = client.save()\n    finally: client.clean_up()\n    assert item",
        "with client:\n        item = client.save()\n    if item is None: raise RuntimeError",
        "item = client.save()\n    call('GET', 'cart')\n    assert item.isalnum()",
        "item = client.save()\n    client.clean_up()\n    if not item: pytest.fail('refused')",
        "item = client.save()\n    client.clean_up()\n    unittest.TestCase().assertIsNotNone(item)",
        "item = client.save()\n    with __import__('contextlib').suppress(LookupError):
        client.find('cart')\n    assert item",
        "async def main():
        item = client.save()
        await client.close()
        assert item is not None
    asyncio.run(main())",
    ] {
        let expected = (0, &["NOT TESTED: lost writes after 1 step"][..]);
        project.explore("none", LOST_WRITE, &test_with_client(body), expected);
    }
}

#[test]
fn a_further_call_counts_if_it_may_have_changed_an_object_or_a_branch() {
    let Some(project) = Project::new() else { return };
    project.write("client.py", CLIENT);
    for body in [
        "order = {'item': client.save()}\n    client.refresh(order)\n    assert order['row']",
        "item = client.save()\n    print(row := client.load(item))\n    assert item and row",
        "item = client.save()\n    if client.load(item):\n        return\n    assert not item",
        "item, found = client.save(), None
    try:
        client.find(item)
        found = item
    except LookupError:
        pass
    assert found == item",
        "item = client.save()\n    with __import__('contextlib').suppress(LookupError):
        client.find(item)\n        return\n    assert not item",
        "item = client.save()\n    unittest.TestCase().assertTrue(client.load(item), item)",
        "def look():\n        nonlocal row\n        row = client.load(item)
    row = item = client.save()\n    look()\n    assert row",
    ] {
        let expected = (2, &["an effect is missing"][..]);
        project.explore("swallow", LOST_WRITE, &test_with_client(body), expected);
    }
}

#[test]
fn a_finding_is_not_fixed_by_a_check_that_is_added_to_its_test() {
    let Some(project) = Project::new() else { return };
    project.write("client.py", CLIENT);
    let test = test_with_client("item = client.save()");
    project.explore("swallow", LOST_WRITE, &test, (1, &["an effect was lost"]));
    let (test, verify) =
        (test + "\n    client.get(item)", "tribunal verify store/explorations/*/findings/*.toml");
    project.run(&format!("BUG=swallow {verify}"), &test, (2, &["an effect is missing"]));
    project.run(verify, &test, (0, &["fixed", "Not tested: lost writes in "]));
    let fails_once =
        format!("{test}\n    if not os.path.exists('ran'): os.mkdir('ran'); assert False");
    project.run(&format!("BUG=swallow {verify}"), &fails_once, (2, &["an effect is missing"]));
    project.run(verify, &format!("{test}\n    assert False"), (2, &["without any fault"]));
}

#[test]
fn verify_counts_the_effects_of_an_edited_test_again() {
    let Some(project) = Project::new() else { return };
    let test_with = |writes: u32| {
        format!(
            "def test(stock):\n    for _ in range({writes}):
        stock.try_reserve(item := new_item()) or stock.reserve(item)\n    call('GET', 'cart')"
        )
    };
    project.explore("swallow", LOST_WRITE, &test_with(2), (1, &["gained 1 instead of the 2"]));
    let verify = "tribunal verify store/explorations/*/findings/*.toml";
    let still_lost = (1, &["gained 2 instead of the 3"][..]);
    project.run(&format!("BUG=swallow {verify}"), &test_with(3), still_lost);
    project.run(verify, &test_with(0), (2, &["no longer has a fixed number of effects"]));
    let text = project.run(verify, &test_with(1), (0, &["fixed"]));
    assert!(!text.contains("Not tested"), "{text}");
}

#[test]
fn a_plugin_that_does_not_trace_gets_only_the_orders_of_its_release() {
    let Some(project) = Project::new() else { return };
    let script = r#"set -e
        announce() { tribunal do --announce "$1" | grep -q '"continue"'; }
        announce '{"begins":{"can_repeat":false,"has_invariant":false,"follows_failed_teardown":false}}'
        redis-cli -h db rpush reserved "$(date +%N)" || true
        announce '{"ended":{"has_passed":true,"failed_line":null}}'"#;
    project.write("test.sh", script);
    let line = format!("tribunal exec --explore --settle 100ms {LOST_WRITE} -- sh test.sh");
    project.run(&line, "", (1, &["an effect was lost"]));
}

#[test]
fn an_unusual_exception_or_a_moved_project_does_not_hide_a_loss() {
    let Some(project) = Project::new() else { return };
    let with_fields = "class Refusal(Exception):
    def __getattr__(self, name):
        if name.startswith('_'): raise AttributeError(name)
        return {}[name]
def test(stock):
    stock.reserve(item := new_item())
    if not stock.has(item): raise Refusal";
    project.explore("swallow", LOST_WRITE, with_fields, (2, &["failed (Refusal"]));
    // Before version 9, pytest keeps the old path in the cached code of a test.
    let moved = "def test(stock):
    stock.reserve(new_item())
    assert not stock.has_lost_connection
test.__code__ = test.__code__.replace(co_filename='/moved/test_stock.py')";
    project.explore("swallow", LOST_WRITE, moved, (2, &["an effect is missing"]));
}

#[test]
fn a_later_server_error_is_a_further_call_unless_the_write_got_one() {
    let Some(project) = Project::new() else { return };
    let server = "import http.server, stock
class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, is_ok): self.send_response(200 if is_ok else 500); self.end_headers()
    def do_POST(self): self.reply(stock.Stock().try_reserve(self.path))
    def do_GET(self): self.reply(stock.Stock().has(self.path))
http.server.HTTPServer(('', 8080), Handler).serve_forever()";
    project.write("api.py", server);
    let test = "import http.client
def status(method, item):
    (connection := http.client.HTTPConnection('api', 8080)).request(method, item)
    return connection.getresponse().status
def test():
    statuses = [status(method, item) for item in ['/' + new_item()] for method in ('POST', 'GET')]
    assert statuses == [200, 200]";
    for (bug, code, phrase) in [("swallow", 2, "an effect is missing"), ("none", 0, "1 of 1 step")]
    {
        let role = format!("[roles.api]\nstart = 'env BUG={bug} python3 -B api.py'\nport = 8080");
        project.write("tribunal.toml", &format!("{SYSTEM}\n{role}"));
        project.explore(bug, LOST_WRITE, test, (code, &[phrase]));
    }
    // An exception may as well be that of a check which has waited for the service.
    let (helpers, _) = test.split_once("def test").unwrap();
    let raising = format!("{helpers}def test(): {{200: 'done'}}[status('POST', '/' + new_item())]");
    project.explore("none", LOST_WRITE, &raising, (0, &["NOT TESTED: lost writes after"]));
}

#[test]
fn a_test_with_a_varying_number_of_effects_has_no_lost_write() {
    let Some(project) = Project::new() else { return };
    // Both baselines write twice. Later processes alternate, and begin with one write.
    let test = "with open('processes', 'a') as file: NUMBER = file.tell(); file.write('x')
def test(stock):
    for _ in range(1 if NUMBER >= 2 and NUMBER % 2 == 0 else 2): stock.reserve(new_item())
    try: call('INCR', 'visits')
    except OSError: pass";
    let flags = "--faults reset-connections --calls INCR";
    project.explore("none", flags, test, (0, &["lost effects were not checked"]));
}

#[test]
fn an_error_that_the_application_reports_is_no_loss() {
    let Some(project) = Project::new() else { return };
    for test in [
        "def test(stock):\n    is_done = stock.try_reserve(item := new_item())
    assert is_done\n    assert stock.has(item)",
        "def test(stock):\n    try: stock.reserve(new_item())\n    finally: call('DEL', 'cart')",
        "def test(stock):\n    try: assert stock.try_reserve(new_item())
    finally: call('DEL', 'cart')",
        "def test(stock):\n    try: stock.reserve(new_item())
    finally:\n        if stock.has_lost_connection: raise ConnectionError('it is closed')",
    ] {
        project.explore("none", LOST_WRITE, test, (0, &["1 of 1 step"]));
    }
}

#[test]
fn an_assertion_about_the_result_passes_with_losses_listed_as_not_tested() {
    let Some(project) = Project::new() else { return };
    for test in [
        "def test(stock):\n    assert (\n        stock.try_reserve(new_item())\n        is True)",
        "def test(stock):\n    is_done = stock.try_reserve(\n        new_item())
    results = [is_done]\n    if not all(results):\n        pytest.fail('refused')",
        "def test(stock):\n    results = []\n    results.append(stock.try_reserve(new_item()))
    assert all(results)",
        "def check(result): assert result
def test(stock):\n    is_done = stock.try_reserve(new_item())\n    check(is_done)",
        "def reserve(stock):\n    is_done = stock.try_reserve(new_item())\n    assert is_done
def test(stock): reserve(stock)",
        "class Test(unittest.TestCase):\n    def test(self):
        self.is_done = Stock().try_reserve(new_item())\n        self.assertTrue(self.is_done)",
    ] {
        project.explore("none", LOST_WRITE, test, (0, &["NOT TESTED: lost writes after 1 step"]));
    }
}

#[test]
fn an_error_may_reach_the_test_through_a_future() {
    let Some(project) = Project::new() else { return };
    let in_thread = "from concurrent.futures import ThreadPoolExecutor, wait
def reserve_later(stock, item):
    __import__('time').sleep(0.2); stock.reserve(item)
def test(stock):
    futures = [ThreadPoolExecutor().submit(reserve_later, stock, new_item())]
    wait(futures)
    for future in futures: future.result()";
    let in_task = "class Test(unittest.IsolatedAsyncioTestCase):
    async def test(self):
        await asyncio.wait([task := asyncio.create_task(reserve_async(new_item()))])
        await task";
    let in_map = "from concurrent.futures import ThreadPoolExecutor
def test(stock):
    results = ThreadPoolExecutor().map(stock.reserve, [new_item()])
    __import__('time').sleep(1)
    list(results)";
    for test in [in_thread, in_task, in_map] {
        project.explore("none", LOST_WRITE, test, (0, &["got an error (Connection"]));
    }
    let later_check = "from concurrent.futures import ThreadPoolExecutor, wait
def test(stock):
    stock.reserve(item := new_item())
    wait([future := ThreadPoolExecutor().submit(stock.find, item)])
    future.result()";
    let stored_error = "def test(stock):
    stock.reserve(new_item())
    if stock.has_lost_connection: raise stock.error";
    let checks_in_thread = ["stock.find(item)", "assert not stock.has_lost_connection"].map(|it| {
        in_thread.replace("; stock.reserve(item)", &format!("; stock.reserve(item)\n    {it}"))
    });
    let in_older_thread = "from concurrent.futures import ThreadPoolExecutor
(POOL := ThreadPoolExecutor(1)).submit(int).result()
def check(stock, item): stock.find(item)
def test(stock):
    stock.reserve(item := new_item())
    POOL.submit(check, stock, item).result()";
    let in_group = "async def job(stock):
    stock.reserve(item := new_item())
    assert stock.has(item)
async def main(stock):
    async with asyncio.TaskGroup() as group: group.create_task(job(stock))
def test(stock): asyncio.run(main(stock))";
    let [first, second] = &checks_in_thread;
    for test in [later_check, stored_error, first, second, in_older_thread, in_group] {
        project.explore("swallow", LOST_WRITE, test, (2, &["an effect is missing"]));
    }
}

#[test]
fn only_the_statement_under_the_fault_excuses_an_assertion() {
    let Some(project) = Project::new() else { return };
    let test_with = |body: &str| {
        format!(
            "import contextlib, time
from concurrent.futures import ThreadPoolExecutor, wait
def check(stock): assert not stock.has_lost_connection
def check_later(stock): time.sleep(0.5); return not stock.has_lost_connection
def reserve_later(stock): time.sleep(0.2); return stock.try_reserve(new_item())
async def reserve_in_task(stock):
    is_reserved = await asyncio.to_thread(reserve_later, stock)
    assert is_reserved
async def check_in_task(stock):
    stock.reserve(new_item())
    assert not stock.has_lost_connection
def expect(value): assert value
async def expect_in_task(value): assert value
def expect_from(step):
    result = step()
    assert result
async def await_check(stock):
    await asyncio.wait([task := asyncio.create_task(check_in_task(stock))])
    await task
def test(stock):
    {body}"
        )
    };
    let in_context = "with contextlib.nullcontext(stock) as shop:
        shop.reserve(new_item())
        assert not shop.has_lost_connection";
    let in_long_loop = "for index in range(300):
        index == 150 and stock.reserve(new_item())
        assert index < 299 or not stock.has_lost_connection";
    let repeated_check = "check(stock)
    stock.reserve(new_item())
    check(stock)";
    let pending_future = "future = ThreadPoolExecutor().submit(check_later, stock)
    stock.reserve(new_item())
    wait([future])
    assert future.result()";
    let awaited_check = "asyncio.run(await_check(stock))";
    let repeated_call = "for step in (reserve_later, check):
        step(stock)";
    let repeated_helper = "expect_from(lambda: reserve_later(stock))
    expect_from(lambda: not stock.has_lost_connection)";
    let queued_check = "pool = ThreadPoolExecutor(1)
    list(pool.map(lambda step: step(stock), (reserve_later, check)))";
    for body in [
        in_context,
        in_long_loop,
        repeated_check,
        pending_future,
        awaited_check,
        repeated_call,
        repeated_helper,
        queued_check,
    ] {
        project.explore("swallow", LOST_WRITE, &test_with(body), (2, &["an effect is missing"]));
    }
    let awaited_futures = "futures = [ThreadPoolExecutor().submit(reserve_later, stock)]
    wait(futures)
    for future in futures: assert future.result()";
    let waiting_exit = "with ThreadPoolExecutor() as pool:
        future = pool.submit(reserve_later, stock)
    assert future.result()";
    let collected_results = "results = []
    for index in range(300):
        results.append(index != 150 or stock.try_reserve(new_item()))
    assert all(results)";
    let awaited_result = "asyncio.run(reserve_in_task(stock))";
    let argument = "expect(stock.try_reserve(new_item()))";
    let argument_of_task = "is_reserved = stock.try_reserve(new_item())
    asyncio.run(expect_in_task(is_reserved))";
    let argument_of_thread = "is_reserved = stock.try_reserve(new_item())
    future = ThreadPoolExecutor().submit(expect, is_reserved)
    future.result()";
    for body in [
        awaited_futures,
        waiting_exit,
        collected_results,
        awaited_result,
        argument,
        argument_of_task,
        argument_of_thread,
    ] {
        let expected = (0, &["NOT TESTED: lost writes after 1 step"][..]);
        project.explore("none", LOST_WRITE, &test_with(body), expected);
    }
}

#[test]
fn an_assertion_depends_only_on_the_statements_that_have_decided_it() {
    let Some(project) = Project::new() else { return };
    let test_with = |body: &str| format!("def test(stock):\n    {body}");
    let in_message = "result = stock.try_reserve(new_item())
    assert not stock.has_lost_connection, result";
    let overwritten = "result = stock.try_reserve(new_item())
    result = not stock.has_lost_connection
    assert result";
    let in_branch = "if stock.try_reserve(new_item()):
        assert not stock.has_lost_connection";
    let collected_failure = "failures = []
    if not stock.try_reserve(new_item()):
        failures.append(1)
    assert not failures and not stock.has_lost_connection";
    for body in [in_message, overwritten, in_branch, collected_failure] {
        project.explore("swallow", LOST_WRITE, &test_with(body), (2, &["an effect is missing"]));
    }
    let collected_error = "errors = []
    try:
        stock.reserve(new_item())
    except OSError as error:
        errors.append(error)
    assert not errors";
    let copied_before_overwrite = "result = stock.try_reserve(new_item())
    first = result
    result = True
    assert first";
    let in_attribute = "stock.results = []
    stock.results.append(stock.try_reserve(new_item()))
    assert all(stock.results)";
    let in_closure = "def check():
        assert result
    result = stock.try_reserve(new_item())
    check()";
    for body in
        [collected_failure, collected_error, copied_before_overwrite, in_attribute, in_closure]
    {
        let expected = (0, &["NOT TESTED: lost writes after 1 step"][..]);
        project.explore("none", LOST_WRITE, &test_with(body), expected);
    }
}

#[test]
fn a_check_in_a_helper_of_conftest_does_not_hide_a_loss() {
    let Some(project) = Project::new() else { return };
    project.write("pytest_tribunal.py", include_str!("../../python/pytest_tribunal.py"));
    let test = "from conftest import place\ndef test(stock): place(stock, new_item())";
    for check in ["stock.find(item)", "assert not stock.has_lost_connection"] {
        let helper = format!("def place(stock, item):\n    stock.reserve(item)\n    {check}");
        project.write("conftest.py", &format!("pytest_plugins = 'pytest_tribunal'\n{helper}"));
        project.explore("swallow", LOST_WRITE, test, (2, &["an effect is missing"]));
        project.explore("none", LOST_WRITE, test, (0, &["got an error (ConnectionResetError"]));
    }
}

#[test]
fn an_error_that_may_come_from_a_waiting_check_is_listed_as_not_tested() {
    let Some(project) = Project::new() else { return };
    let in_thread = "import queue, threading
def write(stock, done):
    __import__('time').sleep(0.2); stock.reserve(new_item())
    stock.has_lost_connection or done.put(1)
def test(stock):
    threading.Thread(target=write, args=(stock, done := queue.Queue())).start()
    done.get(timeout=3)";
    let in_task = "async def write(stock, done):
    stock.reserve(new_item()); stock.has_lost_connection or done.set()
async def main(stock):
    task = asyncio.create_task(write(stock, done := asyncio.Event()))
    await asyncio.wait_for(done.wait(), 3)
def test(stock): asyncio.run(main(stock))";
    let in_one_statement = "def test(stock): stock.reserve(item := new_item()) or stock.find(item)";
    let without_further_call =
        "def test(stock): {False: 'saved'}[stock.reserve(new_item()) or stock.has_lost_connection]";
    for test in [in_thread, in_task, in_one_statement, without_further_call] {
        project.explore("swallow", LOST_WRITE, test, (0, &["NOT TESTED: lost writes after"]));
    }
    // After a lost reply, no effect is missing.
    let test = "def test(stock): stock.reserve(new_item())";
    let text = project.explore("none", "--faults lost-replies", test, (0, &["got an error"]));
    assert!(!text.contains("NOT TESTED"), "{text}");
}

#[test]
fn the_lost_reply_of_a_pipeline_in_several_packets_is_listed_as_not_tested() {
    let Some(project) = Project::new() else { return };
    // The first request is a handshake, which has no step. Its reply comes before the second one.
    let test = r#"import socket, time
def test():
    with socket.create_connection(('db', 6379)) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        replies = connection.makefile()
        connection.sendall(encode('SELECT', '0'))
        time.sleep(0.005)
        connection.sendall(encode('RPUSH', 'reserved', new_item()))
        assert replies.readline()"#;
    let (flags, limit) = ("--faults lost-replies", "the loss of all replies to a pipeline");
    let pipeline = format!("{test} and replies.readline()");
    project.explore("none", flags, &pipeline, (0, &[limit, "an immediate reset"]));
    // The end of this one leaves only after the first reply.
    let large = pipeline.replace("time.sleep(0.005)", "pass").replace(
        "(encode('RPUSH', 'reserved', new_item()))",
        "(encode('RPUSH', 'reserved', new_item() * 1000))",
    );
    project.explore("none", flags, &large, (0, &[limit]));
    let in_turns = test.replace("time.sleep(0.005)", "replies.readline()");
    let text = project.explore("none", flags, &in_turns, (0, &[]));
    assert!(!text.contains("immediate reset") && !text.contains("after its"), "{text}");
    let with_long_pause = pipeline.replace("0.005", "0.3");
    project.explore("none", flags, &with_long_pause, (0, &["a pause of more than 100 ms"]));
    let impatient = "import timeit
def test(stock):
    assert min(timeit.repeat(lambda: call('PING'), number=1, repeat=20)) < 0.05
    stock.reserve(new_item())";
    project.explore("none", flags, impatient, (0, &["give it longer timeouts"]));
    let gives_up_silently = impatient.replace("assert min", "if min").replace("0.05\n   ", "0.05:");
    project.explore("none", flags, &gives_up_silently, (0, &["give it longer timeouts"]));
    let busy = "def test(stock):
    for _ in range(1200): call('GET', 'cart')
    stock.reserve(new_item())";
    let flags = format!("{flags} --calls RPUSH");
    project.explore("none", &flags, busy, (0, &["would take more than a minute"]));
}

#[test]
fn the_rest_of_a_pipeline_is_delivered_after_its_first_reply_is_lost() {
    let Some(project) = Project::new() else { return };
    let test = r#"import socket, time
def send(item):
    with socket.create_connection(('db', 6379)) as connection:
        connection.sendall(encode('SADD', 'queues', 'default'))
        time.sleep(0.005)
        connection.sendall(encode('RPUSH', 'reserved', item))
        connection.recv(1)
def test():
    try: send(item := new_item())
    except OSError: send(item)"#;
    let (flags, step) = ("--faults lost-replies --calls SADD", "\"SADD\" after its pipeline");
    let text = project.explore("none", flags, test, (1, &["effect 2 times", step, "1 of 1 step"]));
    // Earlier releases stored the step without its ending.
    let file = text.split_once("tribunal verify ").unwrap().1.lines().next().unwrap();
    let finding = std::fs::read_to_string(project.0.path().join(file)).unwrap();
    project.write("known.toml", &finding.replace(" after its pipeline", ""));
    project.explore("none", &format!("{flags} --known known.toml"), test, (0, &["still occurs"]));
    // The delayed run has to outlast this pause.
    project.explore("none", flags, &test.replace("0.005", "0.06"), (1, &["effect 2 times", step]));
}

#[test]
fn a_finding_of_the_delayed_run_stays_known_if_the_delay_changes() {
    let Some(project) = Project::new() else { return };
    let test = "import timeit
def test(stock):
    stock.reserve(item := new_item())
    if min(timeit.repeat(lambda: call('PING'), number=1, repeat=20)) >= 0.05: stock.reserve(item)";
    let flags = "--faults lost-replies --calls RPUSH";
    let text = project.explore("none", flags, test, (1, &["delay clients to db by "]));
    let file = text.split_once("tribunal verify ").unwrap().1.lines().next().unwrap();
    let finding = std::fs::read_to_string(project.0.path().join(file)).unwrap();
    project.write("known.toml", &finding.replace("to db by ", "to db by 1"));
    project.explore("none", &format!("{flags} --known known.toml"), test, (0, &["still occurs"]));
}

#[test]
fn the_writes_after_a_failed_assertion_are_not_due() {
    let Some(project) = Project::new() else { return };
    let test = "def test(stock):
    is_first_try = stock.try_reserve(item := new_item())
    is_first_try or stock.reserve(item)
    assert is_first_try
    stock.reserve(new_item())";
    project.explore("none", LOST_WRITE, test, (0, &["failed an assertion", "1 of 1 step"]));
    let test = test.replace("assert is_first_try", "assert stock.has(item)");
    project.explore("swallow", LOST_WRITE, &test, (2, &["an effect is missing"]));
}

#[test]
fn a_test_that_still_hangs_does_not_pass_and_shows_its_stack() {
    let Some(project) = Project::new() else { return };
    let test = "def test(stock): stock.reserve(new_item())";
    let text = project.explore("deadlock", LOST_WRITE, test, (2, &["still hung", "reserve ("]));
    let page = text.rsplit_once("report  ").unwrap().1.lines().next().unwrap();
    let page = std::fs::read_to_string(project.0.path().join(page)).unwrap();
    assert!(page.contains("stock.py:") && page.contains("<bdi>hung</bdi>"), "{page}");
    let test = "async def wait_for_receipt(): await asyncio.Event().wait()
class Test(unittest.IsolatedAsyncioTestCase):
    async def test(self):
        if not Stock().try_reserve(new_item()): await wait_for_receipt()";
    project.explore("none", LOST_WRITE, test, (2, &["an asyncio task:", "wait_for_receipt ("]));
}

#[test]
fn recovery_is_tested_with_the_fixtures_of_the_first_run() {
    let Some(project) = Project::new() else { return };
    for test in [
        "def test(stock): stock.reserve(new_item())",
        "def test(stock):\n    assert not stock.has(item := new_item())
    assert stock.try_reserve(item)",
        "class Test(unittest.TestCase):
    def setUp(self): self.stock = Stock()
    def test(self): self.stock.reserve(new_item())",
    ] {
        project.explore("leak", LOST_WRITE, test, (2, &["only with new fixtures"]));
        let text = project.explore("none", LOST_WRITE, test, (0, &[]));
        assert!(!text.contains("NOT TESTED: the recovery"), "{text}");
    }
}

#[test]
fn a_body_that_needs_new_fixtures_for_its_data_is_listed_as_not_tested() {
    let Some(project) = Project::new() else { return };
    let test = "@pytest.fixture(autouse=True)
def empty_cart(): call('DEL', 'cart')
def test(stock):
    assert call('INCR', 'cart') == ':1'
    stock.reserve(new_item())";
    let line = format!("pytest --tribunal-explore --tribunal-explore-args='{LOST_WRITE}'");
    project.run(&line, test, (0, &["Not tested by Tribunal", "cannot pass twice with the same"]));
    let tidy = format!("{test}\n    call('DEL', 'cart')");
    project.explore("none", LOST_WRITE, &tidy, (0, &["perhaps on the data of its first run"]));
}

#[test]
fn a_flaky_test_is_named_and_is_no_finding() {
    // The test fails throughout one process. Those of the baselines and the delayed run come first.
    let flaky = |number: u32| {
        format!(
            "with open('processes', 'a') as file: NUMBER = file.tell(); file.write('x')
def test(stock):\n    stock.try_reserve(new_item())\n    assert NUMBER != {number}"
        )
    };
    for (number, phrase) in
        [(0, "the test is flaky"), (1, "the test is flaky"), (3, "either the test is flaky")]
    {
        let Some(project) = Project::new() else { return };
        let flags = "--faults lost-replies --fault-length 1s";
        project.explore("none", flags, &flaky(number), (2, &[phrase]));
    }
}

#[test]
fn the_plugin_keeps_the_warning_about_a_server_that_is_no_role() {
    let Some(project) = Project::new() else { return };
    let test = "import socket
SERVER = socket.create_server(('127.0.0.1', 0))
def test(): socket.create_connection(SERVER.getsockname()).close()";
    let line = "pytest --tribunal-explore --tribunal-explore-args='--settle 100ms'";
    project.run(line, test, (5, &["1 skipped", "which is no role"]));
}

#[test]
fn a_plugin_from_the_command_line_is_loaded_in_the_explored_test() {
    let Some(project) = Project::new() else { return };
    let directory = project.0.path();
    std::fs::rename(directory.join("conftest.py"), directory.join("pytest_tribunal.py")).unwrap();
    let flags = format!("--tribunal-explore --tribunal-explore-args='{LOST_WRITE}'");
    let line = format!("BUG=leak python3 -m pytest -p pytest_tribunal {flags}");
    let test = "def test(stock): stock.reserve(new_item())";
    project.run(&line, test, (1, &["only with new fixtures"]));
    project.run(&line.replace("leak", "swallow"), test, (1, &["an effect was lost"]));
    let verify = "BUG=swallow tribunal verify store/explorations/*/findings/*.toml";
    project.run(verify, test, (1, &["still occurs"]));
}

#[test]
fn scripts_that_differ_only_in_their_hash_are_separate_calls() {
    let Some(project) = Project::new() else { return };
    let test = r#"import hashlib
SCRIPTS = ["return 1", "return redis.call('rpush', 'reserved', ARGV[1])"]
@pytest.fixture(autouse=True)
def scripts(): [call('SCRIPT', 'LOAD', it) for it in SCRIPTS]
def test():
    item = new_item()
    for script in SCRIPTS:
        words = ['EVALSHA', hashlib.sha1(script.encode()).hexdigest(), '0', item]
        try: call(*words)
        except OSError: call(*words)"#;
    let parts = ["took effect 2 times", "named \"EVALSHA with ", "2 of 2 steps"];
    project.explore("none", "--faults lost-replies", test, (1, &parts));
    // A client usually loads a script only after the server has said that it lacks it.
    let on_demand = test.replace("@pytest.fixture(autouse=True)\n", "").replace(
        "        try: call(*words)\n        except OSError: call(*words)",
        "        if call(*words).startswith('-NOSCRIPT'):
            call('SCRIPT', 'LOAD', script)
            try: call(*words)
            except OSError: call(*words)",
    );
    let parts =
        ["took effect 2 times", "drop the 2nd reply from db to clients named \"EVALSHA with "];
    project.explore("none", "--faults lost-replies --calls EVALSHA", &on_demand, (1, &parts));
}

#[test]
fn a_read_gets_one_fault_and_a_caller_without_a_timeout_one_late_reply() {
    let Some(project) = Project::new() else { return };
    let test = "def test(stock):
    stock.has(item := new_item()); call('INCR', 'visits'); stock.reserve(item)";
    let parts = ["6 of 6 steps", "LPOS from clients to db: 1 step", "without a timeout"];
    let text = project.explore("none", "", test, (0, &parts));
    assert!(text.find("\"RPUSH\"") < text.find("\"LPOS\""), "the read came first: {text}");
    let impatient = format!("import socket\nsocket.setdefaulttimeout(3)\n{test}");
    project.explore("none", "--faults late-replies --calls clients", &impatient, (0, &["3 of 3"]));
}
