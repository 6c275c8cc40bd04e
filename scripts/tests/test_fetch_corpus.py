"""How scripts/fetch-corpus derives verdicts from the tests and directories of other checkers."""

import runpy
import unittest
from pathlib import Path
from types import SimpleNamespace

SCRIPT = Path(__file__).resolve().parent.parent / "fetch-corpus"
script = SimpleNamespace(**runpy.run_path(str(SCRIPT)))


def rows(verdicts):
    return [(row.path, row.model, row.expected) for row in script.table_rows(verdicts)]


def go_test(name, body):
    return f"func Test{name}(t *testing.T) {{\n\t{body}\n}}\n"


class Verdicts(unittest.TestCase):
    def test_porcupine_has_one_row_for_each_log_that_a_test_checks(self):
        source = (
            go_test("Small", 'checkKv(t, "small", true, false)')
            + go_test("SmallAgain", 'if slow {\n\t}\n\tcheckKv(t, "small", true, true)')
            + go_test("Disabled", "// checkJepsen(t, 8, true)")
            + "func helper(t *testing.T) {\n\tcheckJepsen(t, 9, true)\n}\n"
            + go_test("Seven", "checkJepsen(t, 7, false)")
        )
        self.assertEqual(
            rows(script.porcupine_verdicts(source)),
            [
                ("jepsen/etcd_007.log", script.ETCD_MODEL, "invalid"),
                ("kv/small.txt", script.KV_MODEL, "valid"),
            ],
        )

    def test_knossos_has_rows_only_for_histories_of_known_models(self):
        paths = [
            "mutex/good/a.edn",
            "mutex/bad/b.edn",
            "mutex/bad/b.html",
            f"mutex/bad/{script.OMITTED[0]}",
            "stack/good/c.edn",
        ]
        self.assertEqual(
            rows(script.knossos_verdicts(paths)),
            [("mutex/bad/b.edn", "mutex", "invalid"), ("mutex/good/a.edn", "mutex", "valid")],
        )

    def test_elle_cli_keeps_the_options_on_either_side_of_the_path(self):
        source = (
            "run_test() {\n}\n"
            'run_test 0 "--model set   histories/a.edn"\n'
            'run_test 0 "--model set histories/a.edn --plot-format png"\n'
            'run_test 1 "--model long-fork --group-size 5 histories/b.edn"\n'
            'run_test 1 "--model list-append histories/c.json --consistency-models causal"\n'
            '# run_test 1 "--model set histories/d.edn"\n'
        )
        self.assertEqual(
            rows(script.elle_cli_verdicts(source)),
            [
                ("histories/a.edn", "set", "valid"),
                ("histories/b.edn", "long-fork --group-size 5", "invalid"),
                ("histories/c.json", "list-append --consistency-models causal", "invalid"),
            ],
        )

    def test_a_call_that_cannot_be_read_is_an_error(self):
        for parse, source in [
            (script.porcupine_verdicts, go_test("Loop", "checkJepsen(t, number, true)")),
            (script.elle_cli_verdicts, 'run_test 2 "--model set histories/a.edn"'),
            (script.elle_cli_verdicts, 'run_test 0 "--model set histories/a.edn --verbose"'),
        ]:
            with self.subTest(source), self.assertRaisesRegex(script.CorpusError, "cannot read"):
                parse(source)

    def test_contradictory_or_missing_verdicts_are_an_error(self):
        source = go_test("Both", "checkJepsen(t, 1, true)\n\tcheckJepsen(t, 1, false)")
        with self.assertRaisesRegex(script.CorpusError, "both valid and invalid"):
            rows(script.porcupine_verdicts(source))
        with self.assertRaisesRegex(script.CorpusError, "no verdicts"):
            rows(script.porcupine_verdicts(""))
