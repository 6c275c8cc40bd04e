//! The short cuts for EDN and logs give the strict reader's history, or its error.

use super::{Ahead, Events, Format, ImportOptions, Source, Values, read_all};
use crate::history::Symbols;
use crate::history::jsonl::ahead::Plan;
use crate::history::jsonl::fast::edn;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

const MAPS: &str = r#"{:process 0, :type :invoke, :f :get, :key "7", :value nil}
{:process 1, :type :invoke, :f :put, :key "ключ", :value "x 1"}
{:process 0, :type :ok, :f :get, :key "7", :value nil}
{:type :info, :f :start, :value :majority, :process :nemesis, :time 10, :index 3}
{:type :invoke, :f :cas, :value [12 -3], :process 2, :time 9, :index 4}
{:process 1 :type :info :f "put" :key 8 :node "n1" :error :timed-out :value -5}
{:type :fail, :f :cas, :value [1 2147483648], :process 2, :error nil}
{:process 2, :type :invoke, :f :txn, :value [[:append 7 1] [:r :a/b nil]]}
{:process 2, :type :ok, :f :txn, :value [[], true false ["" 0]]}
"#;

const LOG: &str = "0\t:invoke\t:read\tnil
1   :invoke :cas    [1 -2]
0\t:ok\t:read\t30
:nemesis\t:info\t:start\t\"cut off\"
1\t:fail\t:cas\t[1 -2]
1\t:invoke\t:txn\t[[:r 1 nil] true]
";

/// What is inserted, separated by `|`.
const FRAGMENTS: &str = " |,|\t|\n|\r\n|;|#_|#a |\"|\\|:|[|]|{|}|(|0|-|+|N|.5|/2|e|nil|null|é|\
    99999999999999999999| :Value 1| :KEY 1| :value 1| :result 2| :final? true| :node :n2| \
    :independent? true| :nil-means :found| :error :e| :key :k| :time -1| :index 1| :start 1| :a| \
    :tries [1 :a]| :client 4";

fn damaged(text: &'static str) -> impl Strategy<Value = Vec<u8>> {
    let insertion = prop_oneof![
        6 => select(Vec::from_iter(FRAGMENTS.split('|').map(|it| it.as_bytes().to_vec()))),
        1 => prop::collection::vec(any::<u8>(), 0..2),
    ];
    let edit = (any::<Index>(), any::<bool>(), select(&[0, 0, 0, 1, 3][..]), insertion);
    prop::collection::vec(edit, 0..3).prop_map(move |edits| {
        let mut text = text.as_bytes().to_vec();
        for (at, is_behind_value, removed, insertion) in edits {
            let mut at = at.index(text.len());
            if is_behind_value {
                at += text[at..].iter().position(|byte| b",]}\n".contains(byte)).unwrap_or(0);
            }
            text.splice(at..text.len().min(at + removed), insertion);
        }
        text
    })
}

fn read(reader: Ahead<&[u8]>, format: Format, independent: bool, is_strict: bool) -> String {
    let mut events = Events::over(reader, "h", format, ImportOptions { independent });
    match &mut events.source {
        Source::Maps(events) => events.loosely = is_strict,
        Source::Log(events) => events.is_strict = is_strict,
        Source::Jsonl(_) => unreachable!("it has its own tests"),
    }
    format!("{:?}", read_all(events, format))
}

fn assert_read_ahead_as_strictly(text: &[u8], block_bytes: usize) {
    let plan = Plan { block_bytes, blocks_max: 3, values: Values::Edn, in_runs: true };
    let ahead = read(Ahead::in_blocks(text, plan), Format::Edn, false, false);
    assert_eq!(ahead, read(Ahead::alone(text), Format::Edn, false, true));
}

#[test]
fn the_samples_are_histories_of_plain_events() {
    let (mut maps, names, json) = (edn::Maps::default(), &mut Symbols::default(), &mut Vec::new());
    assert!(MAPS.lines().all(|line| maps.event(line.as_bytes(), names, json).is_some()));
    assert!(LOG.lines().all(|line| edn::logged(line.as_bytes(), names, json).is_some()));
    for (text, format) in [(MAPS, Format::Edn), (LOG, Format::JepsenLog)] {
        assert!(read(Ahead::alone(text.as_bytes()), format, false, false).starts_with("Ok"));
    }
}

#[test]
fn events_in_long_comments_and_strings_are_not_read_ahead() {
    let note = "{:process :nemesis, :type :info, :f :a}\n";
    // The lexer's first window and a block both end inside of the comment.
    let comment = format!("{MAPS};{}{note}", " ".repeat((128 << 10) - MAPS.len() - 1));
    let notes = note.repeat(10_000);
    let string = format!("{{:process :nemesis, :type :info, :f :b, :value \"\n{notes}\"}}\n");
    let text = format!("{comment}{notes}{string}#_\n{notes}");
    for block_bytes in [1 << 10, 256 << 10] {
        assert_read_ahead_as_strictly(text.as_bytes(), block_bytes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(4000)
    })]

    #[test]
    fn maps_are_read_as_by_the_strict_reader(
        text in damaged(MAPS),
        (open, close) in select(&[("", ""), ("[", "]")][..]),
        block_bytes in 40_usize..600,
    ) {
        let text = [open.as_bytes(), &text, close.as_bytes()].concat();
        let alone = |is_strict| read(Ahead::alone(&text[..]), Format::Edn, false, is_strict);
        prop_assert_eq!(alone(false), alone(true));
        assert_read_ahead_as_strictly(&text, block_bytes);
    }

    #[test]
    fn logs_are_read_as_by_the_strict_reader(
        text in damaged(LOG),
        independent in prop::bool::weighted(0.1),
    ) {
        let alone =
            |is_strict| read(Ahead::alone(&text[..]), Format::JepsenLog, independent, is_strict);
        prop_assert_eq!(alone(false), alone(true));
    }
}
