"""The group over HTTP: its status, and changes of members and leadership."""

from __future__ import annotations

import asyncio

from raftgroup.groups.replica.replica import Phase
from support.groups.members import PAIR, SECONDS, Members
from support.server.http_client import CheckedClient
from support.server.trio import Trio, identities
from support.waiting import until


async def test_the_status_of_a_single_member(http: CheckedClient) -> None:
    status = (await http.call("GET", "/v1/group?consistency=strong")).document
    assert (status["name"], status["leader"], status["role"], status["phase"]) == ("a", "a", "leader", "member")
    assert status["online"] is True
    assert status["configuration"]["members"] == [
        {
            "name": "a",
            "id": status["id"],
            "role": "voter",
            "leader": True,
            "connected": True,
            "match": status["last_index"],
            "lag": 0,
            "active": True,
            "caught_up": True,
            "progress": None,
        }
    ]
    assert (status["machine"], status["version"]) == ("orderbook", 1)


async def test_only_the_leader_reports_the_lag(trio: Trio) -> None:
    leader, follower = trio.leader(), trio.follower
    status = await trio.group(leader, "?consistency=strong")
    assert (status["role"], status["leader"], status["configuration"]["committed"]) == ("leader", leader, True)
    assert [member["lag"] is not None for member in status["configuration"]["members"]] == [True] * 3
    assert [member["leader"] for member in status["configuration"]["members"]] == [n == leader for n in "abc"]
    other = await trio.group(follower, "?consistency=strong")
    assert (other["role"], other["leader"], other["incarnation"]) == ("follower", leader, status["incarnation"])
    assert [member["lag"] for member in other["configuration"]["members"]] == [None] * 3


async def test_a_follower_reports_a_member_that_is_down(trio: Trio) -> None:
    down, up = sorted(set("abc") - {trio.leader()})
    trio.groups[down].setup.channel.cut()
    members = (await trio.group(up))["configuration"]["members"]
    assert [member["name"] for member in members if not member["connected"]] == [down]


async def test_members_at_the_same_index_have_the_same_hash(trio: Trio) -> None:
    order = {"pair": PAIR, "side": "bid", "price": 1, "quantity": 1}
    written = (await trio.clients[trio.follower].call("POST", "/v1/orders", order, 201)).document["index"]
    seen: dict[int, set[str]] = {}
    for name in ("a", "b", "c"):
        status = await trio.group(name, f"?min_index={written}")
        assert status["index"] >= written
        seen.setdefault(status["index"], set()).add(status["state_hash"])
    assert all(len(hashes) == 1 for hashes in seen.values())


async def test_every_member_accepts_orders_and_strong_reads(trio: Trio) -> None:
    for number, name in enumerate(("a", "b", "c"), 1):
        order = {"id": number, "pair": PAIR, "side": "bid", "price": number, "quantity": 1}
        await trio.clients[name].call("POST", "/v1/orders", order, 201)
        for other in ("a", "b", "c"):
            book = (await trio.clients[other].call("GET", f"/v1/book/{PAIR}")).document
            assert len(book["bids"]) == number


async def test_an_idempotency_key_works_on_every_member(trio: Trio) -> None:
    order = {"pair": PAIR, "side": "bid", "price": 1, "quantity": 1}
    documents = []
    for name in ("a", "b", "c"):
        answer = await trio.clients[name].call("POST", "/v1/orders", order, 201, headers={"Idempotency-Key": "k"})
        documents.append(answer.document)
    assert documents[0] == documents[1] == documents[2]


async def test_only_the_leader_changes_members_and_leadership(trio: Trio) -> None:
    leader, client = trio.leader(), trio.clients[trio.follower]
    status = await trio.group(leader)
    change = {"voters": identities(status), "expected_configuration_index": status["configuration"]["index"]}
    for method, path, body in (("PUT", "/v1/members", change), ("POST", "/v1/leadership", {"to": "a"})):
        refused = await client.call(method, path, body, 421)
        assert (refused.error["code"], refused.error["leader"]) == ("not_leader", leader)


async def test_the_leadership_can_be_transferred(trio: Trio) -> None:
    leader, follower = trio.leader(), trio.follower
    answer = await trio.clients[leader].call("POST", "/v1/leadership", {"to": follower})
    assert answer.document == {"leader": follower}
    assert (await trio.group(follower, "?consistency=strong"))["role"] == "leader"
    refused = await trio.clients[follower].call("POST", "/v1/leadership", {"to": follower}, 409)
    assert (refused.error["code"], refused.error["reason"]) == ("transfer_rejected", "already_leader")
    refused = await trio.clients[follower].call("POST", "/v1/leadership", {"to": "nobody"}, 404)
    assert refused.error["code"] == "unknown_member"


async def test_a_transfer_to_a_dead_voter_names_it(trio: Trio) -> None:
    leader, follower = trio.leader(), trio.follower
    await trio.groups[follower].close()
    while all(member["active"] for member in (await trio.group(leader))["configuration"]["members"]):  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    refused = await trio.clients[leader].call("POST", "/v1/leadership", {"to": follower}, 409)
    assert refused.error["message"] == f"{follower} hasn't responded within an election timeout"


async def test_a_voter_becomes_a_learner_and_a_voter_again(trio: Trio) -> None:
    client = trio.clients[trio.leader()]
    status = await trio.group(trio.leader(), "?consistency=strong")
    index = status["configuration"]["index"]
    moved = next(member for member in identities(status) if member["name"] == trio.follower)
    rest = [member for member in identities(status) if member != moved]
    body = {"voters": rest, "learners": [moved], "expected_configuration_index": index}
    first = (await client.call("PUT", "/v1/members", body)).document["configuration_index"]
    status = await trio.group(trio.leader(), "?consistency=strong")
    assert (identities(status), identities(status, "learner")) == (rest, [moved])
    assert (status["configuration"]["index"], status["configuration"]["joint"]) == (first, False)
    refused = await client.call("PUT", "/v1/members", body, 409)
    assert (refused.error["code"], refused.error["reason"]) == ("membership_rejected", "stale_configuration")

    async def promoted() -> bool:
        again = {"voters": [*rest, {**moved, "id": int(moved["id"])}], "expected_configuration_index": first}
        answer = await client.client.put("/v1/members", json=again)
        document = await answer.json()
        client.check("PUT", "/v1/members", answer.status, answer.headers, document)
        if answer.status == 409:
            assert document["error"]["reason"] == "not_caught_up"
        return answer.status == 200

    while not await promoted():
        pass  # a learner has to keep up for an election timeout first
    assert len(identities(await trio.group(trio.leader(), "?consistency=strong"))) == 3


async def test_invalid_members_are_rejected(trio: Trio) -> None:
    client = trio.clients[trio.leader()]
    status = await trio.group(trio.leader(), "?consistency=strong")
    voters, index = identities(status), status["configuration"]["index"]
    twice = {"voters": [*voters, voters[0]], "expected_configuration_index": index}
    refused = await client.call("PUT", "/v1/members", twice, 422)
    assert (refused.error["code"], refused.error["reason"]) == ("membership_rejected", "duplicate_name")
    same = {"voters": voters, "expected_configuration_index": index}
    assert (await client.call("PUT", "/v1/members", same, 409)).error["reason"] == "nothing_to_change"
    for id in ("0", "x", -1, 1 << 63, 1.5, True, None):
        body = {"voters": [{"name": "a", "id": id}], "expected_configuration_index": index}
        refused = await client.call("PUT", "/v1/members", body, 400)
        assert refused.error["problems"][0]["field"] == "body.voters[0].id"


async def test_only_connected_nodes_can_become_members(trio: Trio) -> None:
    client = trio.clients[trio.leader()]
    status = await trio.group(trio.leader(), "?consistency=strong")
    voters, index = identities(status), status["configuration"]["index"]
    mistaken = [{**voters[0], "id": "12345"}, *voters[1:]]
    refused = await client.call("PUT", "/v1/members", {"voters": mistaken, "expected_configuration_index": index}, 404)
    assert (refused.error["code"], "12345" in refused.error["message"]) == ("unknown_member", True)
    after = await trio.group(trio.leader(), "?consistency=strong")
    assert (identities(after), after["configuration"]["index"]) == (voters, index)


async def test_an_unassigned_node_is_listed_and_reports_what_it_waits_for(trio: Trio) -> None:
    await trio.open("d", 3)
    await trio.serve("d")
    leader = trio.leader()
    await until(lambda: "d" in trio.groups[leader].unassigned_nodes, "the leader to see the unassigned node")
    status = await trio.group(leader)
    [newcomer] = status["unassigned_nodes"]
    assert newcomer == {"name": "d", "id": str(trio.groups["d"].identity.member_id)}
    alone = await trio.group("d")
    assert (alone["phase"], alone["online"], alone["incarnation"]) == ("unassigned", False, "")
    assert "added" in alone["waits_for"] or "sees" in alone["waits_for"]
    for method, path, body in (
        ("GET", "/v1/pairs", None),
        ("GET", "/v1/group?consistency=strong", None),
        ("POST", "/v1/halt", None),
        ("POST", "/v1/snapshot", None),
        ("POST", "/v1/leadership", {"to": "a"}),
        ("PUT", "/v1/members", {"voters": [newcomer], "expected_configuration_index": 0}),
    ):
        refused = await trio.clients["d"].call(method, path, body, 503)
        assert (refused.error["code"], refused.error["reason"]) == ("unavailable", "not_online")
    await trio.clients[leader].call(
        "PUT",
        "/v1/members",
        {
            "voters": identities(status),
            "learners": [newcomer],
            "expected_configuration_index": status["configuration"]["index"],
        },
    )
    await trio.groups["d"].when(SECONDS).online()
    assert (await trio.group("d", "?consistency=strong"))["role"] == "learner"


async def test_without_a_leader_only_weak_reads_work(trio: Trio) -> None:
    follower = trio.follower
    for name in ("a", "b", "c"):
        if name != follower:
            trio.channels[name].cut()
    replica = trio.groups[follower].replica
    assert replica is not None
    await until(lambda: not replica.leader, "the follower to miss its leader")
    order = {"pair": PAIR, "side": "bid", "price": 1, "quantity": 1}
    refused = await trio.clients[follower].call("POST", "/v1/orders", order, 503)
    assert (refused.error["code"], refused.error["reason"]) == ("unavailable", "no_leader")
    status = await trio.group(follower)
    assert (status["leader"], status["online"]) == (None, False)
    await trio.clients[follower].call("GET", "/v1/pairs?consistency=weak")
    refused = await trio.clients[follower].call("POST", "/v1/leadership", {"to": "a"}, 421)
    assert refused.error["leader"] is None


async def test_a_quarantined_member_serves_no_reads(http: CheckedClient, alone: Members) -> None:
    replica = alone.groups["a"].replica
    assert replica is not None
    replica.phase = Phase.QUARANTINED
    for method, path, body in (
        ("GET", "/v1/pairs", None),
        ("POST", "/v1/orders", {"pair": PAIR, "side": "bid", "price": 1, "quantity": 1}),
        ("POST", "/v1/snapshot", None),
    ):
        refused = await http.call(method, path, body, 503)
        assert refused.error["reason"] == "quarantined"
    assert (await http.call("GET", "/v1/group")).document["phase"] == "quarantined"
