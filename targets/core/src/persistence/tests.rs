//! The parser of survivors. The rules are tested on real files, in `environments/linux/disk`.

use super::{DiskModel, Survivors};
use proptest::prelude::{prop_assert_eq, proptest};

#[test]
fn survivors_are_printed_as_they_are_written() {
    for (text, model) in [
        ("nothing", DiskModel::Ext4),
        ("everything", DiskModel::Ext4),
        ("all but 2,4-6", DiskModel::Ext4),
        ("state 3", DiskModel::Ext4),
        ("random 0", DiskModel::Ext4),
        ("1-3,5[512..4096]", DiskModel::Posix),
        ("1[0..7]", DiskModel::Bytes),
    ] {
        let survivors: Survivors = text.parse().unwrap();
        assert_eq!((&*survivors.to_string(), survivors.required_model()), (text, model));
    }
    for text in ["", "0", "3-2", "state 0", "all but", "all but 1[0..512]", "1[0..4097]", "1[8..8]"]
    {
        assert!(text.parse::<Survivors>().is_err(), "{text}");
    }
}

proptest! {
    #[test]
    fn any_text_is_refused_or_survives_printing(
        text in r"(all but |state |random )?([0-9]{1,2}|9{20}|-|,|\[[0-9]\.\.[0-9]{1,4}\]|\[|é){0,5}"
    ) {
        if let Ok(survivors) = text.parse::<Survivors>() {
            prop_assert_eq!(survivors.to_string().parse().ok(), Some(survivors));
        }
    }
}
