"""A procedure of the manual as a list of steps, every single mistake in it, and an operator who follows advice."""

import dataclasses
import re
import typing

ADVICE_MOST = 4  # times in one run


class Told(Exception):
    """A command has failed, a node has ended, or doctor has a finding. The argument is what the operator reads."""


class Broken(Exception):
    """The law is broken."""


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    act: typing.Callable  # act(site), or for each of `on` act(site, node, is_wrong_directory)
    on: str = ""  # the ids of the nodes, one letter each
    has_directory: bool = False
    wrong_nodes: str = ""  # where its last part is done by mistake, if not on the first node that is not among `on`
    everywhere: str = ""  # all nodes, if it is meant for one and might be done on each
    slips: tuple = ()  # (name, what is done in place of `act`)


@dataclasses.dataclass(frozen=True)
class Procedure:
    name: str
    site: typing.Callable  # site(nodes, odd) makes the situation that the procedure is for
    steps: tuple
    sequel: tuple = ()  # steps that follow, and get their mistakes in another procedure
    nodes: str = "abc"  # one of which may be down
    mounts: str = ""  # those of which one may have another mount or target
    needs_root: bool = False


@dataclasses.dataclass(frozen=True)
class Mistake:
    name: str
    acts: tuple  # (step, the id of its node or None, is_wrong_directory)
    down: str = ""
    odd: str = ""  # its mount or target differs


def acts_of(step, is_wrong_directory=False):
    return tuple((step, name, is_wrong_directory) for name in step.on or [None])


def joined(steps):
    return tuple(act for step in steps for act in acts_of(step))


def variants_of(step, following):
    """Yields (its name, what is done in place of this step and the following one)."""
    own, after = acts_of(step), acts_of(following) if following else ()
    yield "skipped", after
    yield "repeated", own + own + after
    if following:
        yield "swapped with the next", after + own
    if step.on:
        wrong = step.wrong_nodes or next((name for name in "abc" if name not in step.on), step.on[0])
        yield f"on {wrong} in place of {step.on[-1]}", (*own[:-1], (step, wrong, False), *after)
    if step.has_directory:
        yield "in the wrong directory", acts_of(step, True) + after
    if step.has_directory and len(step.on) > 1:
        yield f"in the wrong directory on {step.on[-1]}", (*own[:-1], (step, step.on[-1], True), *after)
    if step.everywhere:
        yield "on every machine", acts_of(dataclasses.replace(step, on=step.everywhere)) + after
    for name, act in step.slips:
        yield name, acts_of(dataclasses.replace(step, act=act)) + after


def mistakes_of(procedure):
    """The first is none."""
    steps = procedure.steps + procedure.sequel
    yield Mistake("to the letter", joined(steps))
    for i, step in enumerate(procedure.steps):
        for name, acts in variants_of(step, steps[i + 1] if i + 1 < len(steps) else None):
            yield Mistake(f"{step.name}: {name}", joined(steps[:i]) + acts + joined(steps[i + 2 :]))
    for name in procedure.nodes:
        yield Mistake(f"{name} is down", joined(steps), down=name)
    for name in procedure.mounts:
        yield Mistake(f"{name} has another target", joined(steps), odd=name)


def carry_out(site, acts):
    for step, name, is_wrong_directory in acts:
        site.step = step
        if name is None:
            step.act(site)
        elif name != site.down:
            step.act(site, site.node(name), is_wrong_directory)
        site.look_at_nodes()


def run(procedure, mistake, nodes):
    """Returns the first line of each message that the operator got. Raises Broken."""
    told, acts = [], mistake.acts
    with procedure.site(nodes, mistake.odd) as site:
        if mistake.down:
            site.lose(mistake.down)
        while True:
            try:
                carry_out(site, acts)
                break
            except Told as message:
                text = str(message)
                told.append(f"{site.step.name}: {text.strip().splitlines()[-1][:400]}")
            if mistake.acts == joined(procedure.steps + procedure.sequel) and not mistake.down + mistake.odd:
                raise Broken(f"a run to the letter is stopped at {told[0]}")
            advice = next((advice for pattern, advice in site.advice if re.search(pattern, text)), None)
            if advice is None or len(told) > ADVICE_MOST:
                raise Broken(f"no advice leads on: {' | '.join(told)}")
            acts = joined(advice(site))
        site.judge()
    return told
