"""The range of each configuration key."""

import pytest

from orderbook.server.configuration import ConfigurationError, load

MIB = 1 << 20


def loaded(flags):
    return load(None, {}, {"name": "a", "data": "data", "key": "a secret key", "auth.mode": "none", **flags})


@pytest.mark.parametrize(
    ("key", "lowest", "highest"),
    [
        ("initial_size", 1, 99),
        ("peer_port", 0, 65_535),
        ("max_client_connections", 16, 1_000_000),
        ("discovery.refresh", 1, 3600),
        ("storage.segment_bytes", MIB, 1024 * MIB),
        ("streams.retained_entries", 1_000, 10_000_000),
        ("streams.retained_bytes", 16 * MIB, 64 * 1024 * MIB),
        ("streams.max_open", 1, 100_000),
        ("streams.max_open_per_principal", 1, 100_000),
        ("tracing.sample_ratio", 0, 1),
        ("raft.snapshot_every", 10, None),
        ("raft.snapshot_bytes", MIB, None),
        ("raft.tail_entries", 0, None),
        ("raft.check_every", 1, None),
    ],
)
def test_a_number_is_accepted_within_its_range(key, lowest, highest):
    for limit, step in ((lowest, -1), (highest, 1)):
        if limit is not None:
            assert loaded({key: limit})
            with pytest.raises(ConfigurationError, match=key):
                loaded({key: limit + step})


@pytest.mark.parametrize(
    ("key", "valid", "invalid"),
    [
        ("key", 8, 7),
        ("key", 256, 257),
        ("name", 63, 64),
        ("network", 63, 64),
        ("machine", 253, 254),
        ("auth.audience", 253, 254),
    ],
)
def test_the_length_of_a_text_is_limited(key, valid, invalid):
    assert loaded({key: "x" * valid})
    with pytest.raises(ConfigurationError, match=key):
        loaded({key: "x" * invalid})


def test_a_long_tick_does_not_hide_a_heartbeat_as_long_as_the_election_timeout():
    with pytest.raises(ConfigurationError, match="must be shorter"):
        loaded({"raft.tick": 1, "raft.heartbeat": 0.5, "raft.election_timeout": 0.5})


def test_a_file_of_more_than_4096_bytes_is_rejected_and_not_cut_off(tmp_path):
    file = tmp_path / "size"
    file.write_text("5".rjust(4096))
    assert loaded({"initial_size_file": file}).initial_size == 5
    file.write_text("5".rjust(4097))
    with pytest.raises(ConfigurationError, match=r"initial_size_file = .* more than 4096 bytes"):
        loaded({"initial_size_file": file})


@pytest.mark.parametrize(("content", "message"), [(b"", "initial_size = ''"), (b"\xff", "not UTF-8")])
def test_an_unusable_file_does_not_select_the_default(tmp_path, content, message):
    (tmp_path / "size").write_bytes(content)
    with pytest.raises(ConfigurationError, match=message):
        loaded({"initial_size_file": tmp_path / "size"})


def test_an_unreadable_incarnation_does_not_count_as_absent(tmp_path):
    with pytest.raises(ConfigurationError, match="Is a directory"):
        loaded({"incarnation_file": tmp_path})
