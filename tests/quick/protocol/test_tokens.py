"""Tokens: which are accepted, and the reason of each rejection."""

from __future__ import annotations

import base64
import hmac
import json
from hashlib import sha256
from typing import Any

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric.ed448 import Ed448PrivateKey
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import FEE_ACCOUNT
from orderbook.protocol import tokens
from orderbook.protocol.tokens import (
    ROLES,
    KeyLimits,
    Refusal,
    SigningKey,
    TokenKeys,
    TokenRefused,
    key_id,
    mint,
    public_jwks,
)
from raftgroup.roles import Role
from support.server.tokens import UNLIMITED, Minter

NOW = 1_800_000_000.0
KEY, OTHER = (SigningKey(Ed25519PrivateKey.from_private_bytes(bytes([n]) * 32), UNLIMITED) for n in (1, 2))
KEYS = TokenKeys.parse(public_jwks([KEY]))
CLAIMS = {"sub": "alice", "role": "trader", "aud": "g", "iat": NOW, "exp": NOW + 60}


def signed(claims: dict[str, Any], key: Any = KEY.private, algorithm: str = "EdDSA", **headers: Any) -> str:
    return jwt.encode(claims, key, algorithm=algorithm, headers={"kid": key_id(KEY.private.public_key()), **headers})


def refused(token: str, keys: TokenKeys = KEYS) -> Refusal:
    with pytest.raises(TokenRefused) as raised:
        keys.verify(token, "g", NOW)
    assert token not in str(raised.value)
    return raised.value.reason


@pytest.mark.parametrize("role", ROLES)
def test_a_minted_token_is_accepted(role: str) -> None:
    claims = KEYS.verify(mint(KEY, "alice", role, "g", 60, NOW), "g", NOW)
    assert claims == ("alice", ROLES[role], NOW + 60, key_id(KEY.private.public_key()), NOW)


@pytest.mark.parametrize(
    ("changed", "refusal"),
    [
        ({"role": "admin"}, Refusal.WRONG_CLAIMS),
        ({"exp": NOW + 61}, Refusal.WRONG_CLAIMS),
        ({"iat": NOW - 1}, Refusal.WRONG_CLAIMS),
        ({"iat": NOW + 3600, "exp": NOW + 3660}, Refusal.NOT_YET_VALID),
    ],
)
def test_nodes_enforce_the_limits_of_a_key(changed: dict[str, Any], refusal: Refusal) -> None:
    keys = TokenKeys.parse(public_jwks([KEY._replace(limits=KeyLimits(("trader",), 60))]))
    assert keys.verify(signed(CLAIMS), "g", NOW).role is Role.WRITER
    assert refused(signed(CLAIMS | changed), keys) is refusal


@pytest.mark.parametrize("roles", [[], "trader", ["root"], [[]], None])
def test_invalid_roles_of_a_key_are_rejected(roles: Any) -> None:
    [row] = json.loads(public_jwks([KEY]))["keys"]
    with pytest.raises(ValueError, match='"roles" must be a list'):
        TokenKeys.parse(json.dumps({"keys": [{**row, "roles": roles}]}))


def test_a_token_expires_exactly() -> None:
    token = mint(KEY, "alice", "trader", "g", 60, NOW)
    assert KEYS.verify(token, "g", NOW + 59.9).subject == "alice"
    with pytest.raises(TokenRefused, match="expired"):
        KEYS.verify(token, "g", NOW + 60)


@pytest.mark.parametrize(
    ("changed", "reason"),
    [
        ({"exp": None}, Refusal.WRONG_CLAIMS),
        ({"exp": "soon"}, Refusal.WRONG_CLAIMS),
        ({"exp": True}, Refusal.WRONG_CLAIMS),
        ({"exp": 2**53}, Refusal.WRONG_CLAIMS),
        ({"iat": -1}, Refusal.WRONG_CLAIMS),
        ({"iat": None}, Refusal.WRONG_CLAIMS),
        ({"exp": NOW}, Refusal.EXPIRED),
        ({"nbf": NOW + 11}, Refusal.NOT_YET_VALID),
        ({"iat": NOW + 11}, Refusal.NOT_YET_VALID),
        ({"aud": "another"}, Refusal.WRONG_AUDIENCE),
        ({"aud": None}, Refusal.WRONG_AUDIENCE),
        ({"aud": ["another", "h"]}, Refusal.WRONG_AUDIENCE),
        ({"sub": None}, Refusal.WRONG_CLAIMS),
        ({"sub": FEE_ACCOUNT}, Refusal.WRONG_CLAIMS),
        ({"sub": ""}, Refusal.WRONG_CLAIMS),
        ({"sub": "é" * 129}, Refusal.WRONG_CLAIMS),
        ({"sub": "a\nb"}, Refusal.WRONG_CLAIMS),
        ({"role": None}, Refusal.WRONG_CLAIMS),
        ({"role": "root"}, Refusal.WRONG_CLAIMS),
        ({"role": ["admin"]}, Refusal.WRONG_CLAIMS),
    ],
)
def test_invalid_claims_are_rejected(changed: dict[str, Any], reason: Refusal) -> None:
    claims = {name: value for name, value in {**CLAIMS, **changed}.items() if value is not None}
    assert refused(signed(claims)) is reason


def test_the_error_contains_the_limit_of_the_subject() -> None:
    with pytest.raises(TokenRefused, match="at most 256 bytes, not 258"):
        KEYS.verify(signed({**CLAIMS, "sub": "é" * 129}), "g", NOW)
    assert KEYS.verify(signed({**CLAIMS, "sub": "é" * 128}), "g", NOW).subject == "é" * 128


@pytest.mark.parametrize("changed", [{"nbf": NOW + 10}, {"iat": NOW + 10}, {"iat": NOW - 86400}, {"aud": ["x", "g"]}])
def test_valid_claims_are_accepted(changed: dict[str, Any]) -> None:
    assert KEYS.verify(signed({**CLAIMS, **changed}), "g", NOW).subject == "alice"


def test_other_algorithms_are_rejected() -> None:
    assert refused(signed(CLAIMS, key=None, algorithm="none")) is Refusal.MALFORMED
    assert refused(confused("HS256")) is Refusal.MALFORMED
    assert refused(confused("EdDSA")) is Refusal.BAD_SIGNATURE


def confused(algorithm: str) -> str:
    """Return a token with an HMAC of the public key."""
    kid = key_id(KEY.private.public_key())
    parts = [json.dumps({"alg": algorithm, "kid": kid, "typ": "JWT"}).encode(), json.dumps(CLAIMS).encode()]
    body = b".".join(base64.urlsafe_b64encode(part).rstrip(b"=") for part in parts)
    mac = hmac.new(KEY.private.public_key().public_bytes_raw(), body, sha256).digest()
    return (body + b"." + base64.urlsafe_b64encode(mac).rstrip(b"=")).decode()


def test_only_the_key_in_kid_is_used() -> None:
    both = TokenKeys.parse(public_jwks([KEY, OTHER]))
    assert refused(signed(CLAIMS, OTHER.private), both) is Refusal.BAD_SIGNATURE
    assert refused(signed(CLAIMS, OTHER.private, kid=key_id(OTHER.private.public_key()))) is Refusal.UNKNOWN_KEY
    assert refused(signed(CLAIMS, kid="")) is Refusal.UNKNOWN_KEY
    assert (
        both.verify(signed(CLAIMS, OTHER.private, kid=key_id(OTHER.private.public_key())), "g", NOW).subject == "alice"
    )


@given(st.text(max_size=200) | st.binary(max_size=200).map(lambda data: data.decode("latin-1")))
def test_malformed_tokens_are_rejected(text: str) -> None:
    assert refused("x" + text) in (Refusal.MALFORMED, Refusal.UNKNOWN_KEY)


@given(st.integers(min_value=0, max_value=293), st.characters(min_codepoint=33, max_codepoint=126))
def test_a_changed_token_is_rejected(place: int, character: str) -> None:
    token = mint(KEY, "alice", "trader", "g", 60, NOW)
    place %= len(token)
    altered = token[:place] + character + token[place + 1 :]
    try:
        claims = KEYS.verify(altered, "g", NOW)
    except TokenRefused:
        return
    assert claims.subject == "alice"  # the last character of a part may contain unused bits


def test_a_long_token_is_rejected() -> None:
    assert refused("a" * (tokens.MAX_TOKEN_BYTES + 1)) is Refusal.MALFORMED


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("", "trader", "g", 60), "sub must be the trader's name"),
        (("a" * 257, "trader", "g", 60), "at most 256 bytes"),
        (
            ("a", "root", "g", 60),
            "role must be one of observer, trader, gateway, frontend, wallet, auditor, admin, not",
        ),
        (("a", "trader", "", 60), "aud must be the name"),
        (("a", "trader", "g", 0), "at least 1 second, not 0 s"),
    ],
)
def test_invalid_arguments_of_mint_are_rejected(arguments: tuple[Any, ...], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        mint(KEY, *arguments, NOW)


# --- keys -------------------------------------------------------------------------------------------------------------


def test_the_order_of_keys_does_not_change_a_key_set() -> None:
    assert public_jwks([KEY, OTHER]) == public_jwks([OTHER, KEY])


def test_the_thumbprint_matches_rfc_8037() -> None:
    text = json.dumps({"keys": [row(kid=None, x="11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo")]})
    assert TokenKeys.parse(text).ids == ("kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k",)


def row(**changed: Any) -> dict[str, Any]:
    whole = {**json.loads(public_jwks([KEY]))["keys"][0], **changed}
    return {name: value for name, value in whole.items() if value is not None}


@pytest.mark.parametrize(
    ("document", "message"),
    [
        ("{", "not JSON"),
        ('{"keys": [], "keys": []}', "the key 'keys' is repeated"),
        ("[]", "a JWKS is"),
        ('{"keys": []}', "1 to 16 keys"),
        (json.dumps({"keys": [row(), row()]}), r"keys\[1\]: the kid .* is repeated"),
        (json.dumps({"keys": [row(), row(kid="b")]}), "the key is repeated with another kid"),
        (json.dumps({"keys": [row(roles=None)]}), r'keys\[0\]: "roles" must be'),
        *((json.dumps({"keys": [row(max_ttl=ttl)]}), '"max_ttl" must be') for ttl in (None, 0, True, "1h", 1 << 40)),
        (json.dumps({"keys": [row(kty="RSA")]}), r"keys\[0\]: expected an Ed25519 key"),
        (json.dumps({"keys": [row(crv="Ed448")]}), r"keys\[0\]: expected an Ed25519 key"),
        (json.dumps({"keys": [row(d="secret")]}), "this is a private key"),
        (json.dumps({"keys": [row(alg="HS256")]}), '"alg" must be EdDSA'),
        (json.dumps({"keys": [row(x="AAAA")]}), '"x" must be an Ed25519 public key'),
        (json.dumps({"keys": [row(x=None)]}), '"x" must be an Ed25519 public key'),
        (json.dumps({"keys": [row(kid="")]}), '"kid" must have'),
        (json.dumps({"keys": [row(kid="k" * 257)]}), '"kid" must have'),
        (json.dumps({"keys": [row(kid=7)]}), '"kid" must have'),
        (json.dumps({"keys": [row(use="enc")]}), '"use" must be sig'),
        (json.dumps({"keys": [7]}), "expected an Ed25519 key"),
    ],
)
def test_invalid_key_sets_are_rejected(document: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        TokenKeys.parse(document)


def test_private_keys() -> None:
    pem = tokens.new_private_key()
    assert tokens.private_pem(tokens.read_private_key(pem)) == pem
    for text in ("", "x", "-----BEGIN PRIVATE KEY-----\nAA\n-----END PRIVATE KEY-----\n"):
        with pytest.raises(ValueError, match="not an unencrypted private key"):
            tokens.read_private_key(text)


def test_a_private_key_of_another_curve_is_rejected() -> None:
    with pytest.raises(ValueError, match="not an Ed25519 key"):
        tokens.read_private_key(tokens.private_pem(Ed448PrivateKey.generate()))


def test_a_key_set_has_up_to_16_keys_with_ids_of_up_to_256_characters() -> None:
    rows = [row(kid="k" * size, x=json.loads(Minter().jwks)["keys"][0]["x"]) for size in (*range(1, 16), 256)]
    assert len(TokenKeys.parse(json.dumps({"keys": rows})).ids) == 16
    with pytest.raises(ValueError, match="1 to 16 keys"):
        TokenKeys.parse(json.dumps({"keys": [*rows, row()]}))


@pytest.mark.parametrize(("valid", "invalid"), [(1, 0.9), (3660 * 86400, 3660 * 86400 + 1)])
def test_a_token_lives_between_a_second_and_ten_years(valid: float, invalid: float) -> None:
    assert KEYS.verify(mint(KEY, "a", "trader", "g", valid, NOW), "g", NOW).expires == NOW + valid
    with pytest.raises(ValueError, match="lifetime"):
        mint(KEY, "a", "trader", "g", invalid, NOW)


@pytest.mark.parametrize(("size", "message"), [(4096, "isn't a JWT"), (4097, "more than 4096 bytes")])
def test_a_token_of_up_to_4096_bytes_is_parsed(size: int, message: str) -> None:
    with pytest.raises(TokenRefused, match=message):
        KEYS.verify("a" * size, "g", NOW)


def test_the_key_of_a_gateway_signs_only_for_gateways_traders_and_observers() -> None:
    allowed = [role for role in tokens.ROLES if not tokens.GATEWAY_LIMITS.problem(role, 60)]
    assert allowed == ["observer", "trader", "gateway"]
    assert tokens.KeyLimits(("observer", "trader"), 600).problem("gateway", 60)
