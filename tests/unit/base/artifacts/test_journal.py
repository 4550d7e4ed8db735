"""A journal that was cut off anywhere has its complete records, and can be continued."""

from everypoint.base.artifacts.journal import Journal


def test_every_cut_and_a_tail_of_zeros_lose_only_the_last_record(tmp_path):
    path = tmp_path / "journal"
    journal = Journal(path)
    ends = [journal.append({"n": n}, b"payload" * n).end for n in range(3)]
    whole = path.read_bytes()
    for cut in range(len(whole)):
        for tail in (b"", bytes(100)):  # a crashed machine may have stored the size, but not the data
            path.write_bytes(whole[:cut] + tail)
            Journal(path).append({"n": 9}, b"payload" * 9)
            again = Journal(path)
            kept = [n for n, end in enumerate(ends) if end <= cut]
            assert [(of.header["n"], again.payload(of)) for of in again.records] == [
                (n, b"payload" * n) for n in (*kept, 9)
            ]
