//! Links between containers of somebody else's network, as these containers see them.
//!
//! The containers run this program as their service, in an image that has nothing of `tribunal`.
//! They carry the labels that Compose gives. Needs root and an engine.

// All of this is a test; clippy only knows those of the standard harness.
#![allow(clippy::unwrap_used)]

mod node;

use libtest_mimic::{Arguments, Failed, Trial};
use node::Seen;
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};
use targets_core::environment::Exit;
use targets_core::environment::{Environment, NodeEvent};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
use targets_core::seed::Seed;
use targets_docker::compose;
use targets_docker::engine::Engine;
use targets_linux::cluster::{ClusterSpec, Deployment, RealCluster};
use test_support::prerequisite::{Prerequisite, why_command_fails};

const TEST: &str = "slow::containers_of_others_see_what_was_asked_of_their_links";
const NAMES: [&str; 3] = ["a", "b", "c"];

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["serve"] => node::serve().unwrap(),
        ["ask", whom, count] => node::ask(whom, count.parse().unwrap()).unwrap(),
        ["heard", from] => node::heard(from).unwrap(),
        _ => {
            let tests = vec![Trial::test(TEST, test_links)];
            return libtest_mimic::run(&Arguments::from_args(), tests).exit_code();
        }
    }
    ExitCode::SUCCESS
}

fn test_links() -> Result<(), Failed> {
    match missing_prerequisite() {
        Some((missing, reason)) => test_support::prerequisite::skip(TEST, missing, &reason)?,
        None => Shop::open().links_do_what_was_asked(),
    }
    Ok(())
}

fn missing_prerequisite() -> Option<(Prerequisite, String)> {
    if !nix::unistd::geteuid().is_root() {
        return Some((Prerequisite::Root, "the tests do not run as root".to_owned()));
    }
    why_command_fails(&["docker", "version"]).map(|reason| (Prerequisite::Docker, reason))
}

/// What `docker` prints.
fn docker(words: &[&str]) -> Option<String> {
    let output = Command::new("docker").args(words).stdin(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Somebody's project: three services and a network. Dropped, it is gone.
struct Shop {
    name: String,
    folder: tempfile::TempDir,
}

impl Shop {
    fn open() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let shop = Self { name: format!("shop{}", std::process::id()), folder };
        let (name, file) = (&shop.name, shop.folder.path().join("compose.yml"));
        std::fs::write(&file, "# what stands here is Compose's business\n").unwrap();
        let root = shop.folder.path().join("root");
        std::fs::create_dir(&root).unwrap();
        std::fs::copy(std::env::current_exe().unwrap(), root.join("node")).unwrap();
        let import = format!("tar -C {} -c node | docker import - {name}:1", root.display());
        assert!(Command::new("sh").args(["-c", &import]).output().unwrap().status.success());
        docker(&["network", "create", name]).unwrap();
        let folder = shop.folder.path().canonicalize().unwrap();
        for service in ["clients"].iter().chain(&NAMES) {
            let labels = [
                ("", name.as_str()),
                (".project", name),
                (".service", service),
                (".container-number", "1"),
                (".oneoff", "False"),
                (".project.working_dir", folder.to_str().unwrap()),
                (".project.config_files", "compose.yml"),
            ]
            .map(|(key, value)| format!("--label=com.docker.compose{key}={value}"));
            let container = format!("--name={}", shop.container(service));
            let network = format!("--network={name}");
            let image = format!("{name}:1");
            let mut words = vec!["run", "-d", &container, &network];
            words.extend(labels.iter().map(String::as_str));
            words.extend([image.as_str(), "/node", "serve"]);
            docker(&words).unwrap();
        }
        shop
    }

    fn container(&self, service: &str) -> String {
        format!("{}-{service}-1", self.name)
    }

    fn address(&self, service: &str) -> String {
        let format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
        docker(&["inspect", "-f", format, &self.container(service)]).unwrap()
    }

    fn exec(&self, service: &str, words: &[&str]) -> String {
        let container = self.container(service);
        docker(&[&["exec", &container, "/node"], words].concat()).unwrap()
    }

    /// What one node sees of its way to another one, over so many datagrams.
    fn ask(&self, from: &str, to: &str, count: u32) -> Seen {
        let (here, there) = (self.address(from), self.address(to));
        let before: u32 = self.exec(to, &["heard", &here]).parse().unwrap();
        let said = self.exec(from, &["ask", &there, &count.to_string()]);
        let after: u32 = self.exec(to, &["heard", &here]).parse().unwrap();
        let numbers: Vec<u32> = said.split(' ').map(|number| number.parse().unwrap()).collect();
        let [answered, there_us, back_us] = numbers[..] else { panic!("{said}") };
        Seen { heard: after - before, answered, there_us, back_us }
    }

    fn links_do_what_was_asked(&self) {
        let engine = Engine::find().unwrap();
        let file = self.folder.path().join("compose.yml");
        let names = NAMES.map(str::to_owned);
        let mut services = compose::find(&engine, &file, &names).unwrap();
        services.clients =
            docker(&["inspect", "-f", "{{.Id}}", &self.container("clients")]).unwrap();
        let (directory, node_file) =
            (self.folder.path().to_owned(), Box::new(|_, _: &[_]| Vec::new()));
        let spec = ClusterSpec {
            parse_status: |_| None,
            ..ClusterSpec::new(3, directory, "nobody".into(), node_file, Seed(7))
        };
        let services: &'static _ = Box::leak(Box::new(services));
        let mut world = Deployment::build(&services, spec).unwrap();
        for node in 0..3 {
            world.start(NodeId(node)).unwrap();
        }
        let (a, b) = (Endpoint::Node(NodeId(0)), Endpoint::Node(NodeId(1)));
        await_serving(&mut world, 3);

        let seen = self.ask("a", "b", 50);
        assert_eq!(
            (seen.heard, seen.answered),
            (50, 50),
            "a link that nobody has touched: {seen:?}"
        );

        // Only one direction, and only this pair.
        let mut links = LinkMatrix::clear(3);
        *links.link_mut(a, b) = Link::CUT;
        world.set_links(&links).unwrap();
        let seen = self.ask("a", "b", 50);
        assert_eq!((seen.heard, seen.answered), (0, 0), "{seen:?}");
        let seen = self.ask("b", "a", 50);
        assert_eq!((seen.heard, seen.answered), (50, 0), "the way back is cut: {seen:?}");
        assert_eq!(self.ask("a", "c", 50).answered, 50);

        *links.link_mut(a, b) = Link { delay_us: 50_000, ..Link::default() };
        world.set_links(&links).unwrap();
        let seen = self.ask("a", "b", 50);
        assert!((50_000..55_000).contains(&seen.there_us) && seen.back_us < 5000, "{seen:?}");

        *links.link_mut(a, b) = Link { loss_ppm: 300_000, ..Link::default() };
        world.set_links(&links).unwrap();
        let seen = self.ask("a", "b", 1500);
        assert!(
            (1500 * 67 / 100..1500 * 73 / 100).contains(&seen.heard),
            "30 % are lost: {seen:?}"
        );

        // Both are stopped, and come back in the other order: each has the other's address. The
        // fault stays with the node.
        *links.link_mut(a, b) = Link::CUT;
        world.set_links(&links).unwrap();
        let before = (self.address("a"), self.address("b"));
        world.kill(NodeId(0)).unwrap();
        world.kill(NodeId(1)).unwrap();
        world.start(NodeId(1)).unwrap();
        world.start(NodeId(0)).unwrap();
        assert_eq!(
            (self.address("b"), self.address("a")),
            before,
            "Docker gives the first free one"
        );
        await_serving(&mut world, 2);
        assert_eq!(self.ask("a", "b", 50).heard, 0);
        let seen = self.ask("b", "a", 50);
        assert_eq!((seen.heard, seen.answered), (50, 0), "{seen:?}");

        // Whoever starts what a fault holds down does not undo the fault, and is seen.
        world.kill(NodeId(2)).unwrap();
        docker(&["start", &self.container("c")]).unwrap();
        let died = |event: &NodeEvent| match event {
            NodeEvent::Died(death) => death.exit == Exit::Replaced,
            _ => false,
        };
        await_news(&mut world, 1, died);

        drop(world);
        assert_eq!(self.ask("a", "b", 50).answered, 50, "nothing is left of the faults");
        assert_eq!(self.ask("a", "c", 50).answered, 50, "whoever was killed runs again");
    }
}

fn await_serving(world: &mut RealCluster, nodes: usize) {
    await_news(world, nodes, |event| *event == NodeEvent::Serving);
}

fn await_news(world: &mut RealCluster, mut count: usize, wanted: impl Fn(&NodeEvent) -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while count > 0 {
        assert!(Instant::now() < deadline, "{count} did not come");
        count -= world.news().iter().filter(|news| wanted(&news.what)).count();
        std::thread::sleep(Duration::from_millis(5));
    }
}

impl Drop for Shop {
    fn drop(&mut self) {
        for service in ["clients"].iter().chain(&NAMES) {
            docker(&["rm", "-f", &self.container(service)]);
        }
        docker(&["network", "rm", &self.name]);
        docker(&["rmi", &format!("{}:1", self.name)]);
    }
}
