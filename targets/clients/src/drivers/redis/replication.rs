//! Whether a Redis server is a master, and how it ranks among several that say so. Pure.

/// From the answers to `INFO replication` and `CLUSTER INFO`: nothing if they name no role, and
/// then nothing for a replica.
///
/// Outside a cluster Redis has no terms. A master that was replaced has lost its replicas, so the
/// rank is the number of those that have answered in the last second.
pub(super) fn rank(replication: &str, cluster: &str) -> Option<Option<i64>> {
    let field = |text: &str, name: &str| {
        text.lines().find_map(|line| Some(line.strip_prefix(name)?.to_owned()))
    };
    let is_current = |line: &&str| {
        line.contains("state=online") && line.split(',').any(|it| ["lag=0", "lag=1"].contains(&it))
    };
    let epoch = field(cluster, "cluster_my_epoch:").and_then(|epoch| epoch.parse().ok());
    let rank = epoch.unwrap_or(replication.lines().filter(is_current).count() as i64);
    Some((field(replication, "role:")? == "master").then_some(rank))
}

#[cfg(test)]
mod tests {
    use super::rank;

    #[test]
    fn a_master_ranks_by_its_epoch_or_by_the_replicas_that_still_answer() {
        let master =
            "role:master\r\nslave0:ip=a,state=online,lag=0\r\nslave1:ip=b,state=online,lag=12\r\n";
        assert_eq!(rank(master, ""), Some(Some(1)));
        assert_eq!(rank(master, "cluster_my_epoch:7\r\n"), Some(Some(7)));
        assert_eq!(rank("role:slave\r\n", "cluster_my_epoch:7\r\n"), Some(None));
        assert_eq!(rank("", ""), None);
    }
}
