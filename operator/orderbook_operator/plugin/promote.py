"""``kubectl orderbook promote``: show what the spec of a standby would change, and then promote the standby.

After the promotion, the operator applies the assets and pairs of the standby's spec. If a fee was changed only in the
spec of the other group, the promotion therefore brings back the older fee.

The other group may be lost with its whole cluster, so this command does not read its resource. The standby has
replicated the settings that this resource applied, and answers with them.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Iterator, Mapping
from typing import Annotated

import typer

from orderbook.cli.framework.connection import EXIT_UNAVAILABLE, Timeout, run, use_credentials
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.program import check_pattern
from orderbook.cli.framework.tables import printable
from orderbook.client.async_client import AsyncClient
from orderbook.client.pair_settings import written_settings
from orderbook.client.pairs import Pair
from orderbook.protocol import patterns
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.api.spec import Spec
from orderbook_operator.controller.answers import parse_market
from orderbook_operator.controller.cluster import GROUP, Conflict, Json
from orderbook_operator.plugin.endpoints import GroupAccess, find_access, open_endpoints
from orderbook_operator.plugin.kubernetes import CommandError, open_kubernetes, reports_errors
from orderbook_operator.plugin.options import (
    SUBJECT,
    Authorities,
    Context,
    GroupName,
    Location,
    Login,
    Namespace,
    Token,
    TokenFile,
)
from orderbook_operator.policy import pairs
from orderbook_operator.policy.actions import ChangePair, DefineAsset, DefinePair

ATTEMPTS = 5  # the operator can write the status between the read and the patch


@reports_errors
def promote(
    group: GroupName,
    demotion: Annotated[
        str, typer.Option(metavar="TOKEN", help="The status.demotionToken of the other group; then nothing is lost.")
    ] = "",
    force: Annotated[
        bool, typer.Option("--force", help="Continue without the fence or the archive's end; reconcile afterwards.")
    ] = False,
    supersede: Annotated[
        bool, typer.Option("--supersede", help="Also fence a successor that has already taken over.")
    ] = False,
    source_index: Annotated[
        int | None, typer.Option(help="Last known index of the other group, to count the lost entries.", min=1)
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show the differences.")] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Accept the differences without a question.")] = False,
    namespace: Namespace = None,
    context: Context = None,
    token: Token = None,
    token_file: TokenFile = None,
    ca: Authorities = None,
    timeout: Timeout = 15.0,
) -> None:
    """Promote a standby, after showing which fees, limits, pairs and assets its spec would change.

    The spec is compared with the state that the standby has replicated, so the other group need not be reachable. If
    they differ, the command asks before it sets bootstrap.standby.promote.

    Exit codes: 0 requested or no difference, 1 rejected or differences not accepted, 2 invalid arguments, 3
    unavailable, 4 outcome unknown.

    Example: kubectl orderbook promote eth-standby -n trading --demotion 18250-2c4bc73a5f133677
    """
    check_pattern("--demotion", patterns.DEMOTION_TOKEN, demotion)
    location, login = Location(namespace, context), Login(SUBJECT, "observer", token, token_file, ca)
    found = asyncio.run(_find_standby(location, group, login))
    with open_endpoints(found, login) as endpoints:
        use_credentials(endpoints.credentials)
        market, listed = run(",".join(endpoints.addresses), _read_market, timeout=timeout)
    lines = list(differences(found.resource.spec, market, listed))
    if lines:
        typer.echo(f"after the promotion, the spec of {group} changes these settings of the other group:")
        typer.echo("\n".join(f"  {printable(line)}" for line in lines))
    else:
        typer.echo(f"the spec of {group} changes no asset, pair, fee or limit of the other group")
    if dry_run:
        raise typer.Exit(1 if lines else 0)
    given = {"token": demotion, "force": force, "supersede": supersede, "sourceIndex": source_index}
    _reject_inherited_options(found.resource, given)
    if lines and not yes and not (sys.stdin.isatty() and typer.confirm("Promote with these changes?", err=True)):
        raise CommandError(f"{group} was not promoted; correct its spec, or accept the differences with --yes")
    asyncio.run(_request(location, found.resource, {name: value for name, value in given.items() if value}))
    make_output_optional()
    command = f"kubectl wait obg/{group} -n {found.resource.namespace} --for=condition=Promoted"
    typer.echo(f"the promotion is requested; to wait for it, run {command}")


def differences(spec: Spec, market: pairs.Market, listed: Mapping[str, Pair]) -> Iterator[str]:
    """Yield a line for each change that the operator would make after the promotion, and for each one it would refuse.

    ``listed`` has the pairs of ``market`` by name.
    """
    planned, wanted = pairs.all_changes(spec, market), {pair.name: pair for pair in spec.pairs}
    known = {f"{pair.base}/{pair.quote}": pair for pair in market.pairs}
    for action in planned.actions:
        if isinstance(action, DefineAsset):
            yield f"{action.name}: is added with {action.decimals} decimals"
            continue
        assert isinstance(action, DefinePair | ChangePair)
        name = f"{action.pair.base}/{action.pair.quote}"
        if isinstance(action, DefinePair):
            yield f"{name}: is added"
            continue
        before, after = written_settings(listed[name]), pairs.settings_of(wanted[name])
        for field, value in action.pair.limits:
            if dict(known[name].limits).get(field, value) != value:
                setting = field.removesuffix("_bps")
                new = after[setting] if isinstance(after[setting], str) else "true" if after[setting] else "none"
                yield f"{name}: {setting} changes from {before.get(setting, 'none')} to {new}"
    yield from (f"cannot be applied: {wait.message}" for wait in planned.waits)


def _reject_inherited_options(resource: OrderBookGroup, given: Json) -> None:
    """Raise CommandError if the spec has an option that the command lacks, such as ``force`` of an earlier attempt.

    The option is not removed, because some nodes may already have taken over with it.
    """
    assert resource.spec.bootstrap is not None
    for field, option in (("token", "--demotion"), ("force", "--force"), ("supersede", "--supersede")):
        if getattr(resource.spec.bootstrap.standby, field) and not given[field]:
            raise CommandError(
                f"the spec of {resource.name} has bootstrap.standby.{field}, which would also apply to this promotion; "
                f"add {option}, or remove the field with kubectl edit obg/{resource.name} -n {resource.namespace}"
            )


async def _find_standby(location: Location, group: str, login: Login) -> GroupAccess:
    async with open_kubernetes(location) as kubernetes:
        resource = await kubernetes.group(group)
        if resource.spec.bootstrap is None or resource.spec.bootstrap.standby is None:
            raise CommandError(f"{group} is not a standby: its spec has no bootstrap.standby")
        if resource.status.incarnation:
            raise CommandError(f"{group} is no longer a standby; see kubectl orderbook status {group}")
        return await find_access(kubernetes, group, login)


async def _read_market(client: AsyncClient) -> tuple[pairs.Market, dict[str, Pair]]:
    market = pairs.Market(*parse_market(await client.request("GET", "/v1/pairs")))
    return market, await client.pairs(delisted=True)


async def _request(location: Location, compared: OrderBookGroup, settings: Json) -> None:
    """Ask the operator for the promotion, unless the spec has changed since it was compared."""
    async with open_kubernetes(location) as kubernetes:
        for _ in range(ATTEMPTS):
            present = await kubernetes.group(compared.name)
            if present.spec != compared.spec:
                break
            patch = {
                "metadata": {"resourceVersion": present.metadata.resource_version},
                "spec": {"bootstrap": {"standby": {"promote": True, **settings}}},
            }
            try:
                await kubernetes.cluster.patch(GROUP, kubernetes.namespace, compared.name, patch)
            except Conflict:
                continue
            return
    raise CommandError(f"{compared.name} has changed meanwhile, and was not promoted; try again", EXIT_UNAVAILABLE)
