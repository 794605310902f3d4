"""The command line."""
import argparse
import os
import sys
from collections.abc import Callable

from . import encryption, gateway, power, spec
from .cluster import Cluster, NoAnswer
from .draft import draft
from .firewall import firewall_warning
from .plan import Plan
from .risks import pool_risks, risks
from .steps import Failure, Step, in_parallel, say
from .targets import targets
from .values import check_known

DIFFERS = 3
READ_ONLY = ("plan", "targets")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cairn-deploy", description="Sets up and changes a Cairn cluster over ssh.",
                                     epilog="cairn-deploy(8) describes the cluster file.")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    for name, text in {"init": "print a cluster file for these hosts",
                       "plan": "show the steps that apply would take",
                       "apply": "create, change, upgrade or start the cluster, so that it matches the file",
                       "restart": "like apply, and also restart the daemons in turn, while the cluster stays in use",
                       "reboot": "reboot the servers one at a time, while the cluster stays in use",
                       "targets": "print the addresses of all metrics, as a file for Prometheus",
                       "stop": "unmount and stop the whole cluster; the data stays"}.items():
        command = commands.add_parser(name, help=text, description=text[0].upper() + text[1:] + ".")
        command.add_argument("--ssh-config", metavar="FILE", help="use this file instead of ~/.ssh/config")
        if name == "init":
            command.add_argument("hosts", metavar="[USER@]HOST", nargs="+")
            command.add_argument("--packages", metavar="DIR", help="the directory with the .deb or .rpm files")
            command.add_argument("--witness", metavar="[USER@]HOST",
                                 help="a further small host that lets two servers, or two sites, take over from each other")
            continue
        command.add_argument("file", metavar="FILE", help="the cluster file")
        if name in ("restart", "reboot"):
            command.add_argument("hosts", metavar="HOST", nargs="*", help="only these hosts")
        if name in ("apply", "restart", "reboot"):
            command.add_argument("--allow-pause", action="store_true", help="also restart OSDs that a pool cannot do without")
        if name == "targets":
            command.add_argument("--name", default="main", help="the value of the label cluster (default: main)")
        if name not in READ_ONLY:
            command.add_argument("-y", "--yes", action="store_true", help="do not ask before the first step")
    return parser.parse_args()


def show(steps: list[Step]) -> None:
    width = max(len(step.where) for step in steps)
    for step in steps:
        say(f"{step.where:{width}}  {step.text}")
        for line in step.details:
            say(f"{'':{width}}    {line}")


def warn(text: str) -> None:
    print(f"warning: {text}", file=sys.stderr, flush=True)


def confirm() -> None:
    if not sys.stdin.isatty():
        raise Failure("nothing was changed; to take these steps without a terminal, add --yes")
    print("\nTake these steps? [y/N] ", end="", flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise Failure("nothing was changed")


def take(steps: list[Step], remedy: Callable[[list[Step]], str]) -> None:
    """`remedy` gets the steps from the failed one on."""
    failures: dict[int, Failure] = {}
    say("")
    for position, step in enumerate(steps):
        if failures and not step.resumes:
            continue
        say(f"[{position + 1}/{len(steps)}] {step.where}: {step.text}")
        try:
            step.run()
        except KeyboardInterrupt:
            failures[position] = Failure("interrupted")
            break
        except Failure as failure:
            failures[position] = failure
            if not step.resumes or isinstance(failure, NoAnswer):
                break
            say("    failed; only the steps that start existing services follow")
    if failures:
        raise Failure("\n".join([*map(str, failures.values()), remedy(steps[min(failures):])]))


def report(plan: Plan) -> None:
    status = plan.cluster.ask("status")
    say(f"The cluster at {plan.cluster.spec.servers} matches the file. Health: {status['health']}.")
    for line in [*status["problems"], *status["notices"], *plan.storage.notices(status),
                 *pool_risks(plan.cluster.spec, status["pools"]), *plan.addresses.report()]:
        say(f"  {line}")


def run(arguments: argparse.Namespace) -> int:
    ssh = ["ssh", "-F", arguments.ssh_config] if arguments.ssh_config else ["ssh"]
    command = arguments.command
    if command == "init":
        say(draft(list(dict.fromkeys(arguments.hosts)), arguments.witness, arguments.packages, ssh))
        return 0
    wanted = spec.load(arguments.file)
    if command in ("restart", "reboot"):
        check_known(f"the hosts of {arguments.file}", arguments.hosts, [host.name for host in wanted.hosts])
    follows_file = command in ("plan", "apply", "restart")
    if follows_file:
        for risk in risks(wanted):
            warn(risk)
    plan = Plan(Cluster(wanted, ssh, locked=command not in READ_ONLY), getattr(arguments, "allow_pause", False))
    if command == "targets":
        say(targets(plan.services, arguments.name, warn))
        return 0
    if command == "restart":
        for host in plan.cluster.hosts:
            host.restart_requested = host.name in arguments.hosts or not arguments.hosts
    if command == "reboot":
        steps = power.reboot_steps(plan, arguments.hosts)
    else:
        steps = power.stop_steps(plan) if command == "stop" else plan.steps()
    if steps:
        show(steps)
        if follows_file:
            firewalls = filter(None, in_parallel(lambda host: firewall_warning(plan, host), plan.cluster.hosts))
            for warning in (*firewalls, *encryption.warnings(plan.services), *gateway.warnings(plan.services),
                            *plan.addresses.warnings()):
                warn(warning)
        if command == "plan":
            return DIFFERS
        if not arguments.yes:
            confirm()
        take(steps, power.remaining_reboots if command == "reboot" else lambda _: "To continue, repeat the command.")
    if command == "stop":
        say("The cluster is stopped. `cairn-deploy apply` starts it, and so does a boot of its hosts.")
    else:
        report(plan)
    return 0


def main() -> None:
    try:
        sys.exit(run(parse_arguments()))
    except (Failure, OSError, KeyboardInterrupt) as failure:
        print(f"cairn-deploy: {str(failure) or 'interrupted'}", file=sys.stderr, flush=True)
        os._exit(1)  # does not wait for the threads that call hosts
