//! Reading ahead on other threads changes nothing: the same history, the same words about what is
//! wrong, wherever the blocks are cut.

use super::{Ahead, Events, Format, ImportOptions, Values, read_all};
use crate::history::jsonl::ahead::Plan;
use proptest::prelude::*;
use std::io::{self, Read};

/// Our lines and those of others, plain ones and ones that need the long way.
const LINES: &str = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","key":7,"value":5}
{"index":1,"time":2,"process":"nemesis","type":"info","f":"phase","value":"main"}
{"index":2, "time":2, "process":1, "type":"invoke", "f":"cas", "key":7, "value":[12, -3]}
{"value":"b","index":3,"time":5,"process":0,"type":"info","f":"write","key":7,"error":"\"no\""}
{"index":4,"time":9,"process":1,"type":"ok","f":"cas","value":[1,[2,"b"]],"key":7,"node":"n1"}
{"index":5,"time":10,"process":2,"type":"invoke","f":"read","key":"ключ","value":null}
{"f":"read","extra":{"a":[1.5]},"time":11,"process":2,"type":"ok","index":6,"value":{"b":1,"a":2}}
{"index":7,"time":11,"more":{"a": 1},"process":2,"type":"invoke","f":"read","value":[]}
"#;

#[test]
fn a_torn_line_leaves_no_symbols() {
    let text = [LINES.trim_end().as_bytes(), b"\0"].concat();
    let read = |reader| {
        read_all(Events::over(reader, "h", Format::Jsonl, ImportOptions::default()), Format::Jsonl)
            .unwrap()
    };
    let alone = read(Ahead::alone(text.as_slice()));
    assert_eq!((alone.history.len(), alone.history.symbols.get("[]")), (7, None));
    for block_bytes in [1, 100, 4096] {
        let plan = Plan { block_bytes, blocks_max: 1, values: Values::Interned, in_runs: true };
        let ahead = read(Ahead::in_blocks(text.as_slice(), plan));
        assert_eq!(format!("{alone:?}"), format!("{ahead:?}"));
    }
}

#[test]
fn an_error_that_the_reader_does_not_repeat_is_not_the_end_of_the_file() {
    struct FailsOnce(Option<io::Error>);
    impl Read for FailsOnce {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            self.0.take().map_or(Ok(0), Err)
        }
    }
    for block_bytes in [1, 100, 4096] {
        let damaged = LINES.as_bytes().chain(FailsOnce(Some(io::Error::other("damaged"))));
        let plan = Plan { block_bytes, blocks_max: 3, values: Values::Interned, in_runs: true };
        let reader = Ahead::in_blocks(io::BufReader::new(damaged), plan);
        let events = Events::over(reader, "h", Format::Jsonl, ImportOptions::default());
        assert!(read_all(events, Format::Jsonl).unwrap_err().to_string().contains("damaged"));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]
    #[test]
    fn blocks_change_nothing(
        block_bytes in 1usize..400,
        blocks_max in 1usize..5,
        independent in any::<bool>(),
        array in any::<bool>(),
        format in prop::sample::select(vec![Format::Jsonl, Format::Json]),
        damage in prop::collection::vec((0..LINES.len(), any::<u8>(), 0u8..4), 0..3),
    ) {
        let mut text = LINES.as_bytes().to_vec();
        for (at, byte, how) in damage {
            let at = at.min(text.len() - 1);
            match how {
                0 => text[at] = byte,
                1 => drop(text.remove(at)),
                2 => text.truncate(at + 1),
                _ => text.insert(at, b"0123456789\",:-[]{}\\ \n"[usize::from(byte) % 21]),
            }
        }
        if array {
            text = [b"[", text.as_slice(), b"]"].concat();
        }
        let values = if format == Format::Jsonl { Values::Interned } else { Values::Canonical };
        let read = |reader| read_all(Events::over(reader, "h", format, ImportOptions { independent }), format);
        let alone = read(Ahead::alone(text.as_slice()));
        let plan = Plan { block_bytes, blocks_max, values, in_runs: !independent };
        let ahead = read(Ahead::in_blocks(text.as_slice(), plan));
        prop_assert_eq!(format!("{alone:?}"), format!("{ahead:?}"));
    }
}
