"""Makes the .tar.gz: one folder whose `bin` and `share` can be copied into any prefix."""

from archive import File, below, tar_gz
from release import Release, licenses, manual, source
from requirements import System

# Gatekeeper checks a file that has this attribute, and unpacked files inherit it from a downloaded
# archive (The Eclectic Light Company, "xattr: com.apple.quarantine, the quarantine flag").
QUARANTINE_NOTE = """
The program is not notarized, so macOS blocks it if a browser has downloaded the archive.
Compare the archive with SHA256SUMS, and then run: xattr -d com.apple.quarantine bin/needle
"""


def build(release: Release) -> tuple[str, bytes]:
    """Return the name and the content of the file."""
    top = f"needle-{release.version}-{release.requirements.rust_target()}"
    documents = {
        **manual(),
        **licenses(),
        "examples/needle.toml": source("deploy/needle.toml"),
    }
    if release.requirements.system is System.LINUX:
        documents["examples/needle.service"] = source("deploy/systemd/needle.service")
    tree = {
        "README.txt": File(_readme(release).encode()),
        "bin/needle": release.program,
        **below("share", release.share),
        **below("share/doc/needle", documents),
    }
    return f"{top}.tar.gz", tar_gz(tree, top, release.timestamp)


def _readme(release: Release) -> str:
    needs = release.requirements
    note = QUARANTINE_NOTE if needs.system is System.MACOS else ""
    # macOS may kill a program that was overwritten in place, because it caches the old signature.
    return f"""\
needle {release.version}

Needs {needs.describe()}.
Shared libraries: {", ".join(needs.libraries)}
{note}
Try it:       bin/needle demo
Install it:   mkdir -p ~/.local && rm -f ~/.local/bin/needle && cp -Rf bin share ~/.local

The manual, the licenses and sample configuration files are in share/doc/needle.
"""
