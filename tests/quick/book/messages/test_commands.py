"""The encoding of commands is compact and omits trailing defaults."""

import pytest

from orderbook import book
from orderbook.book import (
    AmendOrder,
    CancelAll,
    CancelOrder,
    ChangePair,
    Command,
    Configure,
    DefinePair,
    Halt,
    HaltPair,
    Order,
    OrderType,
    PairSpec,
    PlaceOrder,
    Resume,
    ResumePair,
    SelfTrade,
    Side,
    TimeInForce,
    encode_commands,
)
from orderbook.book.messages.codec import decode_commands
from support.book.market import PAIR, Market

FULL_ORDER = Order(
    1, "A/B", Side.ASK, 3, 4, "t", OrderType.MARKET, time_in_force=TimeInForce.GTD, expires=5, post_only=True,
    self_trade=SelfTrade.DECREMENT, client_order_id="c", display=6, funds=7, worst_price=8, trigger_price=9,
    take_profit=True, trailing_ticks=10, trailing_bps=11, activation_price=12, reuses_id_of=13, revision=14,
)  # fmt: skip
LIMITS = {
    "max_quantity": 5, "min_price": 6, "max_price": 7, "max_value": 2**53, "collar_bps": 9, "reference_price": 10,
    "maker_fee": 11, "taker_fee": 12, "min_quantity": 13, "min_value": 14, "prevent_self_trade": True,
}  # fmt: skip
# The log keeps these bytes for ever. A new field goes to the end of its command.
PINNED = [
    (PlaceOrder(FULL_ORDER), "91dc00170101a3412f42020304a174020405c305a16306070809c30a0b0c0d0e"),
    (
        book.PlaceOco(FULL_ORDER, 21, 22, 23, 24, "stop", "list"),
        "91dc001d0501a3412f42020304a174020405c305a16306070809c30a0b0c0d0e15161718a473746f70a46c697374",
    ),
    (
        book.PlaceOco(Order(None, "A/B", Side.BID, 2, 3), 4),
        "91dc001805c0a3412f42010203c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c004",
    ),
    (CancelOrder("c", 2, "t", True), "919502a16302a174c3"),
    (CancelOrder(1, pair="A/B", side=Side.ASK, orig_client_order_id="o"), "91990201c0c0c0c0a3412f4202a16f"),
    (AmendOrder(1, 2, 3, "t", True, "c", "A/B", 4, Side.ASK), "919a03010203a174c3a163a3412f420402"),
    (
        AmendOrder(1, orig_client_order_id="o", post_only=True, display=2, expires=0),
        "919e0301c0c0c0c0c0c0c0c0a16fc30200",
    ),
    (book.ReportOrder(1, "t"), "91930701a174"),
    (CancelAll("t", "A/B"), "919304a174a3412f42"),
    (book.CancelAllAfter(1, "t"), "91930601a174"),
    (book.CancelAllAfter(0), "91920600"),
    (
        DefinePair(PairSpec("A/B", "2", "3", 4, **LIMITS, halted=True, revision=7)),
        "91dc00120aa3412f42a132a13304050607b039303037313939323534373430393932090a0b0c0d0ec3c307",
    ),
    (ChangePair("A/B", **LIMITS), "919d0ba3412f42050607b039303037313939323534373430393932090a0b0c0d0ec3"),
    (ChangePair("A/B", max_value=0, prevent_self_trade=False), "919d0ba3412f42c0c0c000c0c0c0c0c0c0c2"),
    (HaltPair("A/B", True), "91930ca3412f42c3"),
    (ResumePair("A/B"), "91920da3412f42"),
    (book.DelistPair("A/B"), "91921ba3412f42"),
    (Configure(1, 2, 3, "t", 4, 5, 6), "91980ea174010203040506"),
    (Configure(), "91920ec0"),
    (Halt(True), "91920fc3"),
    (Resume(), "919110"),
    (book.ResumeAfterTakeover(), "91911a"),
    (book.Suspend("t", True, "r", False), "919511a174c3a172c2"),
    (book.Suspend("t"), "919211a174"),
    (book.Reinstate("t"), "919212a174"),
    (book.Revoke("t"), "91921da174"),
    (book.EnableAccounts(), "919113"),
    (book.OpenAccount("t"), "91921fa174"),
    (book.CloseAccount("t"), "919220a174"),
    (book.SetDiscount("t", 0, 2), "91941ea1740002"),
    (book.DefineAsset("A", 2, True), "919414a14102c3"),
    (book.DefineAsset("A"), "919314a14108"),
    (book.Deposit("x", 1, "t", "A", 2**53, "r"), "919715a178a17201a174a141b039303037313939323534373430393932"),
    (book.RequestWithdrawal("x", 1, "t", "A", 2), "919716a178c001a174a14102"),
    (book.SettleWithdrawal("x", "r"), "919317a178a172"),
    (book.VoidWithdrawal("x"), "919218a178"),
    (
        book.Move("x", 1, [book.Movement("t", "u", "A", 2), book.Movement("u", "v", "B", 3)], "r"),
        "919c19a178a17201a174a14102a175a175a14203a176",
    ),
    (book.Attach("m", True, 1, False, "t", 2), "919721a16da174c301c202"),
    (book.Deliver("m", 1, 2, 3, "r", CancelOrder(4), "t", "l"), "919a22a16da174010203a172a16c0204"),
    (book.Deliver("m", 1, 2, 3), "919822a16dc0010203a0a0"),
    (book.Append("m", 1, "x", True, 2, "t"), "919723a16da17401a178c302"),
    (book.Append("m", 1), "919723a16dc001c0c200"),
    (book.DropMailbox("m", "t"), "919324a16da174"),
]


@pytest.mark.parametrize(("command", "pinned"), PINNED, ids=[type(command).__name__ for command, _ in PINNED])
def test_the_bytes_of_a_command_never_change(command: Command, pinned: str) -> None:
    assert encode_commands([command]).hex() == pinned


@pytest.mark.parametrize(
    ("command", "row"),
    [
        (PlaceOrder(Order(1, PAIR, Side.BID, 300, 10)), (1, 1, PAIR, 1, 300, 10)),
        (PlaceOrder(Order(1, PAIR, Side.ASK, 300, 10, "bob")), (1, 1, PAIR, 2, 300, 10, "bob")),
        (
            PlaceOrder(Order(None, PAIR, Side.BID, None, 10, type=OrderType.MARKET)),
            (1, None, PAIR, 1, None, 10, None, 2),
        ),
        (
            PlaceOrder(Order(1, PAIR, Side.BID, 3, 10, time_in_force=TimeInForce.GTD, expires=5)),
            (1, 1, PAIR, 1, 3, 10, None, None, 4, 5),
        ),
        (
            PlaceOrder(Order(1, PAIR, Side.BID, 3, 10, post_only=True, self_trade=SelfTrade.CANCEL_BOTH)),
            (1, 1, PAIR, 1, 3, 10, None, None, None, None, True, 4),
        ),
        (CancelOrder(1), (2, 1)),
        (CancelOrder(1, 5), (2, 1, 5)),
        (CancelOrder(1, trader="bob"), (2, 1, None, "bob")),
        (AmendOrder(1, price=5), (3, 1, 5)),
        (AmendOrder(1, quantity=5, trader="bob"), (3, 1, None, 5, "bob")),
        (CancelAll(), (4,)),
        (CancelAll(pair=PAIR), (4, None, PAIR)),
        (DefinePair(PairSpec(PAIR)), (10, PAIR)),
        (DefinePair(PairSpec(PAIR, lot="0.1", max_price=5)), (10, PAIR, None, "0.1", None, None, None, 5)),
        (ChangePair(PAIR, min_price=5), (11, PAIR, None, 5)),
        (HaltPair(PAIR), (12, PAIR)),
        (HaltPair(PAIR, cancel=True), (12, PAIR, True)),
        (ResumePair(PAIR), (13, PAIR)),
        (Configure(5), (14, None, 5)),
        (Configure(trader="bob"), (14, "bob")),
        (Halt(), (15,)),
        (Halt(cancel=True), (15, True)),
        (Resume(), (16,)),
    ],
)
def test_the_positional_form(command: Command, row: tuple[object, ...]) -> None:
    assert command.encoded() == row
    assert decode_commands(encode_commands([command])) == (row,)


def test_a_default_may_be_left_out_or_given() -> None:
    assert Market().rows([1, 1, PAIR, 1, 300, 10, None, None, None, None, None, None]) == ["accepted 1 rests 10"]
    assert Market().rows([1, 1, PAIR, 1, 300, 10, "bob", 1, 1, None, False, 1]) == ["accepted 1 rests 10"]


def test_enums_are_plain_integers_in_the_log() -> None:
    row = PlaceOrder(Order(1, PAIR, Side.BID, 300, 10)).encoded()
    assert type(row[3]) is int


def test_an_order_takes_less_than_forty_bytes() -> None:
    assert len(encode_commands([PlaceOrder(Order(2**40, PAIR, Side.BID, 300_500, 15, "bob"))])) < 40
