//! Moves the fixed addresses of a Compose project into other subnets, wherever a text names them.
//! The engine gives a subnet to only one network, and the project's owner may need theirs.

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use regex::{Captures, Regex};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::Read;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::sync::LazyLock;

/// A larger file is not taken for settings.
const TEXT_BYTES_MAX: u64 = 1 << 20;

/// The private ranges of RFC 1918.
const PRIVATE_RANGES: [Ipv4Net; 3] = [
    Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8),
    Ipv4Net::new_assert(Ipv4Addr::new(172, 16, 0, 0), 12),
    Ipv4Net::new_assert(Ipv4Addr::new(192, 168, 0, 0), 16),
];

/// The unique local addresses of RFC 4193.
const UNIQUE_LOCAL: Ipv6Net = Ipv6Net::new_assert(Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 0), 8);

/// It is odd, so its multiples visit every subnet of a range.
const STRIDE: u128 = 40_503;

/// An address or a network. Scripts and patterns leave out the last number, as in `10.5.0.$i`.
static ADDRESS: LazyLock<Regex> = LazyLock::new(|| {
    let ipv4 = r"(?<start>\b(?:[0-9]{1,3}\.){3})(?<last>[0-9]{1,3}\b)?";
    let ipv6 = r"(?<ipv6>\b[0-9a-fA-F]{4}(?::[0-9a-fA-F]{0,4}){2,7})";
    Regex::new(&format!("(?:{ipv4}|{ipv6})(?<prefix>/[0-9]+)?")).expect("the pattern is valid")
});

/// Each subnet with its replacement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Translation(pub Vec<(IpNet, IpNet)>);

impl Translation {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The text with every address of the subnets replaced.
    pub fn apply<'a>(&self, text: &'a str) -> Cow<'a, str> {
        ADDRESS.replace_all(text, |found: &Captures<'_>| {
            self.replacement(found).unwrap_or_else(|| found[0].to_owned())
        })
    }

    /// Whether a text has an address of the subnets.
    pub fn applies_to(&self, text: &str) -> bool {
        ADDRESS.captures_iter(text).any(|found| self.replacement(&found).is_some())
    }

    /// Replaces the addresses in all text files below a path, in place.
    pub(crate) fn apply_to_files(&self, path: &Path) -> std::io::Result<()> {
        let Ok(metadata) = path.symlink_metadata() else { return Ok(()) };
        if metadata.is_dir() {
            return fs::read_dir(path)?.try_for_each(|entry| self.apply_to_files(&entry?.path()));
        }
        match read_text(path).filter(|text| self.applies_to(text)) {
            Some(text) => fs::write(path, self.apply(&text).as_bytes()),
            None => Ok(()),
        }
    }

    fn replacement(&self, found: &Captures<'_>) -> Option<String> {
        let part = |name: &str| found.name(name).map(|it| it.as_str());
        let written = match part("start") {
            Some(start) => format!("{start}{}", part("last").unwrap_or("0")),
            None => part("ipv6")?.to_owned(),
        };
        let address: IpAddr = written.parse().ok()?;
        let is_partial = part("start").is_some() && part("last").is_none();
        let contains =
            |subnet: &IpNet| if is_partial { block(subnet) } else { *subnet }.contains(&address);
        let (from, to) = self.0.iter().find(|(from, _)| contains(from))?;
        let prefix = part("prefix").unwrap_or_default();
        // A wider network that merely begins with the subnet stays.
        if prefix
            .get(1..)
            .and_then(|it| it.parse::<u8>().ok())
            .is_some_and(|it| it < from.prefix_len())
        {
            return None;
        }
        let host = bits(address) & bits(block(from).hostmask());
        let moved = with_bits(address, bits(block(to).network()) | host).to_string();
        let shown = if is_partial { moved.strip_suffix('0')? } else { &moved };
        Some(format!("{shown}{prefix}"))
    }
}

/// Subnets that could replace this one, in random order.
///
/// Those whose addresses are equally long come first, because a file may store the length of a
/// text. Among them those of its own private range do, because settings often trust that range.
pub fn candidates(subnet: IpNet) -> impl Iterator<Item = IpNet> {
    let (mut ranges, step) = match subnet {
        IpNet::V4(_) => (PRIVATE_RANGES.map(IpNet::from).to_vec(), block(&subnet).prefix_len()),
        // Only the first group changes, which always has four digits.
        IpNet::V6(_) => (vec![UNIQUE_LOCAL.into()], subnet.prefix_len().min(16)),
    };
    ranges.retain(|range| range.prefix_len() <= step);
    ranges.sort_by_key(|range| !range.contains(&subnet));
    let (start, shift) = (RandomState::new().hash_one(0), subnet.max_prefix_len() - step);
    let kept = bits(subnet.network()) & ((1 << shift) - 1);
    let in_range = move |range: IpNet| {
        let count = 1_u128 << (step - range.prefix_len());
        (0..count).map(move |draw| {
            let position = (u128::from(start) + draw * STRIDE) % count;
            let address = bits(range.network()) | position << shift | kept;
            IpNet::new_assert(with_bits(subnet.network(), address), subnet.prefix_len())
        })
    };
    let lengths = |it: &IpNet| [it.network(), it.broadcast()].map(|end| end.to_string().len());
    let (all, wanted) = (ranges.into_iter().flat_map(in_range), lengths(&subnet));
    all.clone().filter(move |it| lengths(it) == wanted).chain(all)
}

/// The part of the address space that is moved as a whole: the last number of an address stays.
fn block(subnet: &IpNet) -> IpNet {
    let prefix = subnet.prefix_len().min(subnet.max_prefix_len() - 8);
    IpNet::new_assert(subnet.network(), prefix).trunc()
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// An address of the same family.
fn with_bits(like: IpAddr, bits: u128) -> IpAddr {
    match like {
        IpAddr::V4(_) => Ipv4Addr::from_bits(bits as u32).into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(bits).into(),
    }
}

/// The contents of a small regular file, if they are text.
pub fn read_text(path: &Path) -> Option<String> {
    path.symlink_metadata().ok().filter(|it| it.is_file() && it.len() <= TEXT_BYTES_MAX)?;
    let mut text = String::new();
    File::open(path).ok()?.take(TEXT_BYTES_MAX).read_to_string(&mut text).ok()?;
    Some(text).filter(|it| !it.contains('\0'))
}

#[cfg(test)]
mod tests {
    use super::{IpNet, Translation, candidates};

    fn subnet(text: &str) -> IpNet {
        text.parse().unwrap()
    }

    #[test]
    fn only_the_addresses_of_a_subnet_move() {
        let pairs = [("10.5.0.0/24", "10.77.8.0/24"), ("2001:db8::/64", "fd12:1::/64")];
        let translation = Translation(pairs.map(|(from, to)| (subnet(from), subnet(to))).into());
        for (text, expected) in [
            ("a=10.5.0.11:80,10.5.0.2", "a=10.77.8.11:80,10.77.8.2"),
            ("allow 10.5.0.0/24; for 10.5.0.$i", "allow 10.77.8.0/24; for 10.77.8.$i"),
            ("[2001:db8::b]:80 2001:db8::/64", "[fd12:1::b]:80 fd12:1::/64"),
        ] {
            assert_eq!(translation.apply(text), expected);
        }
        for text in ["110.5.0.1", "10.5.1.1", "10.5.0.0/16", "2001:db9::1", "2027:01:09"] {
            assert!(!translation.applies_to(text), "{text}");
        }
    }

    #[test]
    fn a_candidate_has_the_same_size_and_takes_the_subnet_whole() {
        for original in
            ["172.20.0.0/16", "192.168.5.64/26", "11.0.0.0/8", "2001:db8::/64"].map(subnet)
        {
            let first = candidates(original).next().unwrap();
            assert_eq!(first.to_string().len(), original.to_string().len());
            for candidate in candidates(original).take(50) {
                let moved = Translation(vec![(original, candidate)])
                    .apply(&original.to_string())
                    .into_owned();
                assert_eq!(subnet(&moved), candidate.trunc());
            }
        }
    }
}
