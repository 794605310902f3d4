"""Random changes below the subdirectories of the working directory."""
import contextlib
import os
import random
import shutil

from harness import write


def change_something(dice: random.Random) -> None:
    listing = sorted(os.walk("."))
    dirs = [top for top, _, _ in listing[1:]]
    files = sorted(f"{top}/{name}" for top, _, names in listing for name in names)
    inner = [d for d in dirs if d.count("/") > 1]
    target = f"{dice.choice(dirs)}/{dice.randrange(4)}"
    steps = {lambda: os.mkdir(target): 8,
             lambda: write(target, dice.randbytes(8)): 6,
             lambda: write(dice.choice(files), dice.randbytes(8)): 3,
             lambda: os.rename(dice.choice(files + inner), target): 8,
             lambda: os.link(dice.choice(files), target): 1,
             lambda: os.unlink(dice.choice(files)): 1,
             lambda: shutil.rmtree(dice.choice(inner)): 1}
    with contextlib.suppress(OSError, IndexError):  # many random steps are impossible
        dice.choices(list(steps), steps.values())[0]()
