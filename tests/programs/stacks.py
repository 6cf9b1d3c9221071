"""Checks that what `stormproof new` writes for a whole stack works without an edit."""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path

from checking import HERE, OUT, STORMPROOF, demand, processor_seconds, stormproof

CHAPTER = Path("book/src/guide/compose.md")
BLOCK = re.compile(r"(?ms)^(?:<!-- ([\w ]+): ([^\n]*) -->\n)?```(\w+)\n(.*?)^```")
COMPOSE = "docker-compose-5.5.1"
# The programs that make and hold the images, with their Debian packages.
TOOLS = {"musl-gcc": "musl-tools", "busybox": "busybox-static"} | {
    name: name for name in ["mmdebstrap", "umoci", "skopeo", "podman", "curl"]
}


def fresh(folder: Path) -> Path:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder.resolve()


def make_images() -> Path:
    """Makes them again after a change of their sources."""
    sources = b"".join(path.read_bytes() for path in sorted((HERE / "compose").iterdir()))
    folder = Path("target/programs/images", sha256(sources).hexdigest()[:16]).resolve()
    subprocess.run([HERE / "compose/make-images.sh", folder], check=True)
    return folder


def install_tools(folder: Path) -> None:
    """Writes the chapter's programs into a folder. None of them touches the user's own engine or images."""
    missing = [package for program, package in TOOLS.items() if not shutil.which(program)]
    demand(not missing, f"compose needs programs: apt-get install {' '.join(missing)}")
    subprocess.run([HERE / "install.sh", COMPOSE], check=True)
    images = make_images()
    # Podman refuses a long path for its state.
    state = f"/tmp/podman-{os.getuid()}-{sha256(bytes(images)).hexdigest()[:8]}"
    store = ["--root", images / "store", "--runroot", state, "--storage-driver", "vfs", "--events-backend", "none"]
    programs: dict[str, list[object]] = {
        "stormproof": [Path(STORMPROOF).resolve()],
        "docker": ["false"],
        "docker-compose": [next(Path("target/programs", COMPOSE).resolve().rglob("docker-compose"))],
        "podman": [shutil.which("podman"), *store, "--storage-opt", "vfs.ignore_chown_errors=true"],
    }
    for name, words in programs.items():
        (folder / name).write_text(f'#!/bin/sh\nexec {shlex.join(map(str, words))} "$@"\n')
        (folder / name).chmod(0o755)
    for archive in images.glob("*.tar"):
        subprocess.run([folder / "podman", "load", "--quiet", "--input", archive], check=True)


def run(line: str, project: Path, variables: dict[str, str]) -> str:
    before = processor_seconds()
    ran = subprocess.run(
        ["sh", "-c", f"exec 2>&1; {line}"], cwd=project, env=variables, stdout=subprocess.PIPE, check=False
    )
    printed = ran.stdout.decode()
    print(f"$ {line}\n{printed}({processor_seconds() - before:.0f} processor seconds)", flush=True)
    demand(ran.returncode == int(line.partition("# exits with ")[2] or 0), f"that has exited with {ran.returncode}")
    return printed


def edit(path: Path, diff: str) -> None:
    lines = diff.splitlines(keepends=True)
    old, new = ("".join(line[1:] for line in lines if line[0] != other) for other in "+-")
    demand(old in path.read_text(), f"{path} does not have what {CHAPTER} replaces")
    path.write_text(path.read_text().replace(old, new))


def compose() -> None:
    """Follows the chapter, whose blocks mean what scenarios/tests/reader says. Then tries a web service with musl."""
    tools, project = fresh(OUT / "compose-tools"), fresh(OUT / "compose-shop")
    install_tools(tools)
    # With an empty cache, the times are those of a first try.
    variables = os.environ | {"PATH": f"{tools}:{os.environ['PATH']}", "XDG_CACHE_HOME": str(tools / "cache")}
    variables["DOCKER_HOST"] = f"unix://{tools}/no-engine"
    printed = ""
    for kind, detail, language, body in BLOCK.findall(CHAPTER.read_text()):
        if kind == "file":
            (project / detail).write_text(body)
        elif kind == "edit":
            edit(project / detail, body)
        elif language == "sh" and not kind:
            printed = "".join(run(line, project, variables) for line in body.splitlines())
        elif language == "text":
            for phrase in detail.split(" | ") if kind == "varies" else body.split("..."):
                demand(phrase in body and phrase.strip() in printed, f"{CHAPTER} shows what was not printed: {phrase}")
    for path in [project / "stormproof.toml", *project.glob("storm/failures/*/minimal.toml")]:
        demand("correct-horse" not in path.read_text(), f"{path} has the password")
    with (project / "stormproof.toml").open("a") as scenario:
        scenario.write('\n[program.web]\nimage = "shop-web:latest"\npath = "web"\nenv.REDIS_HOST = "redis"\n')
    run("stormproof run --seed 0", project, variables)


def services() -> None:
    project = fresh(OUT / "services")
    (project / "Procfile").write_text("release: sh sql.sh 'CREATE TABLE charges (id int PRIMARY KEY)'\n")
    # Debian's `psql` only chooses a version, which is slow.
    psql = max(Path("/usr/lib/postgresql").glob("*/bin/psql"), default="psql")
    (project / "sql.sh").write_text(f'exec {psql} "$DATABASE_URL" -c "$1"\n')
    insert = "INSERT INTO charges VALUES ({{step.id}}) ON CONFLICT DO NOTHING"
    step = f"redis-cli -u $REDIS_URL INCR orders && sh sql.sh '{insert}'"
    received = "postgres=psql -Atc 'SELECT id FROM charges'"
    made = stormproof("new", project, "--with", "postgres,redis", "--step", step, "--received", received)
    demand(made.returncode == 0, made.stderr)
    swept = stormproof("sweep", project / "stormproof.toml", "--seeds", "0..2", "--recheck", 0)
    demand(swept.returncode == 0, swept.stdout + swept.stderr)
    print(f"services:\n{swept.stdout}", flush=True)


CASES: dict[str, Callable[[], None]] = {"compose": compose, "services": services}
