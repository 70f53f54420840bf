"""The kinds of parts, and the ingredients that their cache keys are hashes of."""

from __future__ import annotations

import hashlib
import platform
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar

from tools.toolchain import cache as store
from tools.toolchain import golang
from tools.toolchain.errors import ToolchainError

HERE = Path(__file__).parent

PARTS: dict[str, Part] = {}
"""All parts by name; `tools.toolchain.parts` fills it."""


@dataclass(frozen=True)
class Part:
    """A part, which is built into a folder of its own."""

    name: str
    makes: tuple[str, ...] = ()
    """The programs in the `bin` folder of the result."""
    needs: tuple[str, ...] = ()
    """The parts whose results are ingredients of this one."""
    after: str = ""
    """A part that compiles many of the same packages. If both are built, this one waits for it and reuses them."""
    cpu_seconds: int = 5
    """What its build takes with an empty cache, from `toolchain times`; for the estimate of the time that is left."""

    def ingredients(self) -> Iterator[bytes]:
        """Yield everything that changes the result."""
        yield platform.machine().encode()
        yield repr(self.makes).encode()

    @property
    def key(self) -> str:
        """Return the hash of all ingredients, including those of the needed parts."""
        digest = hashlib.sha256()
        for ingredient in self.ingredients():
            digest.update(hashlib.sha256(ingredient).digest())
        for need in self.needs:
            digest.update(PARTS[need].key.encode())
        return digest.hexdigest()[:16]

    @property
    def folder(self) -> Path:
        """Return the folder of the result, which may not exist yet."""
        return store.folder(self.name, self.key)

    @property
    def built(self) -> bool:
        """Return whether the result exists."""
        return self.folder.is_dir()


@dataclass(frozen=True)
class GoPart(Part):
    """A program from a Go module in `go`, under each of its names in `makes`."""

    module_of: str = ""
    """The part in whose module the program is, so that the packages that both need are compiled once."""
    main: str = "tool"
    """The package to build: a folder of the module, the import path of a tool in go.mod, or `tool` for the only one."""
    variables: tuple[tuple[str, str], ...] = ()
    """Go variables that the linker sets. Each program keeps its version in a variable of another name."""
    beside: tuple[str, ...] = ()
    """Files that are copied from a module into `bin`, each as "module path@path in the module"."""
    tags: tuple[str, ...] = ()
    """Build tags that leave out unused features."""
    libraries: tuple[str, ...] = ()
    """Packages that are copied into `lib` in compiled form, as `go tool compile -I` reads them."""

    @property
    def family(self) -> str:
        """Return the first part of the chain of `after`. The parts of a family share a cache of modules."""
        before = PARTS.get(self.after)
        return before.family if isinstance(before, GoPart) else self.name

    @property
    def module(self) -> Path:
        """Return the folder of go.mod."""
        return HERE / "go" / (self.module_of or self.name)

    def ingredients(self) -> Iterator[bytes]:
        """Yield the module's versions, the main package if it is in the module, Go's version and its flags."""
        yield from super().ingredients()
        own = sorted((self.module / self.main).glob("*.go"))
        for path in (self.module / "go.mod", self.module / "go.sum", *own):
            yield path.name.encode()
            yield path.read_bytes()
        yield golang.version().encode()
        yield repr((golang.FLAGS, golang.LINKER_FLAGS, golang.TARGET, self.variables, self.beside)).encode()
        for option in filter(None, (self.tags, self.libraries)):
            yield repr(option).encode()
        if self.main not in (".", "tool"):
            yield self.main.encode()


@dataclass(frozen=True)
class ConsulPart(GoPart):
    """Consul, from a copy of its main module that `consul_source` edits."""

    version: str = field(kw_only=True)
    checksum: str = field(kw_only=True)
    """Go's hash of the main module. go.sum has none for a module that a folder replaces."""

    @property
    def replacements(self) -> Path:
        """Return the folder of the Go files that are added to the copy."""
        return HERE / "go" / "consul-replacements"

    def ingredients(self) -> Iterator[bytes]:
        """Also yield the main module's hash, and the edits."""
        yield from super().ingredients()
        yield self.checksum.encode()
        for path in (HERE / "consul_source.py", *sorted(self.replacements.rglob("*.go"))):
            yield path.read_bytes()


@dataclass(frozen=True)
class GoCompilerPart(Part):
    """The pinned Go. It is in no part's `needs`: a result depends on Go's version, not on where Go came from."""

    @property
    def folder(self) -> Path:
        """Return the folder in which every `go` command looks for it."""
        return golang.pinned_folder()


@dataclass(frozen=True)
class GivenPart(Part):
    """A copy of a program that the user has."""

    program: Path = field(kw_only=True)

    def ingredients(self) -> Iterator[bytes]:
        """Yield what identifies the file without reading it."""
        yield from super().ingredients()
        file = self.program.stat()
        yield repr((str(self.program), file.st_size, file.st_mtime_ns)).encode()


@dataclass(frozen=True)
class DebianPart(Part):
    """Programs from unpacked Debian packages."""

    packages: tuple[str, ...] = ()
    """Names without the suffix `t64`, which is added in the releases that have it."""
    closure: bool = False
    """Whether the packages' dependencies are unpacked too."""
    without: tuple[str, ...] = ()
    """Dependencies that are left out. `*` stands for a version in a name, which differs between releases."""
    ours: tuple[str, ...] = ()
    """Files of this folder that are copied into `bin`, such as a start script."""
    substitutes: tuple[str, ...] = ()
    """Programs on the PATH, the first of which is used if the release lacks a package. For parts with one program."""

    def substitute(self) -> str:
        """Return the path of the first substitute. Raise ToolchainError with what to install if there is none."""
        if found := next(filter(None, map(shutil.which, self.substitutes)), None):
            return found
        raise ToolchainError(
            f"apt has no package {self.packages[0]}, and the PATH has no substitute: "
            f"install one of {', '.join(self.substitutes)}"
        )

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe and the Debian release, which pins the versions."""
        yield from super().ingredients()
        yield repr((self.packages, self.closure, self.without, self.ours, self.substitutes)).encode()
        for name in ("apt.py", "debian.py", *self.ours):
            yield (HERE / name).read_bytes()
        yield platform.freedesktop_os_release().get("VERSION_CODENAME", "").encode()


@dataclass(frozen=True)
class ConsulImagePart(Part):
    """The archive of Consul's container image. The first needed part is Consul."""

    version: str = field(kw_only=True)

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe and the tag."""
        yield from super().ingredients()
        yield self.version.encode()
        for name in ("image_writer.py", "shared_libraries.py", "consul_archive.py"):
            yield (HERE / name).read_bytes()


@dataclass(frozen=True)
class ImagePart(Part):
    """The archive of a container image with one name."""

    recipe: ClassVar[str]
    """The module that packs it."""
    image: str = field(kw_only=True)

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe and the image's name."""
        yield from super().ingredients()
        yield self.image.encode()
        for name in ("image_writer.py", "shared_libraries.py", self.recipe):
            yield (HERE / name).read_bytes()


class EnvoyImagePart(ImagePart):
    """The archive of Envoy's container image."""

    recipe = "envoy_archive.py"


class NftImagePart(ImagePart):
    """The archive of Consul's container image with `nft` instead of `iptables`."""

    recipe = "nft_archive.py"


class PythonImagePart(ImagePart):
    """The archive of Python's container image."""

    recipe = "python_archive.py"


@dataclass(frozen=True)
class SchemasPart(Part):
    """JSON schemas of Kubernetes' kinds, in the version of the part `module_of`."""

    module_of: str = "kubernetes"

    @property
    def module(self) -> Path:
        """Return the folder of the go.mod that has the version."""
        return HERE / "go" / self.module_of

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe and the module's versions."""
        yield from super().ingredients()
        yield (HERE / "json_schemas.py").read_bytes()
        yield (self.module / "go.mod").read_bytes()


@dataclass(frozen=True)
class ModuleFilesPart(Part):
    """The files that match `pattern` in the Go module `origin`, in the version that the part `module_of` pins."""

    module_of: str = field(kw_only=True)
    origin: str = field(kw_only=True)
    pattern: str = field(kw_only=True)

    @property
    def module(self) -> Path:
        """Return the folder of the go.mod that has the version."""
        return HERE / "go" / self.module_of

    def ingredients(self) -> Iterator[bytes]:
        """Yield the files' origin and the module's versions."""
        yield from super().ingredients()
        yield f"{self.origin}/{self.pattern}".encode()
        yield (self.module / "go.mod").read_bytes()


@dataclass(frozen=True)
class PythonPart(Part):
    """Python packages that must not share a virtual environment with the project's, from `python/<name>`."""

    @property
    def requirements(self) -> Path:
        """The file that pins every package with its hashes."""
        return HERE / "python" / self.name / "requirements.txt"

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe, the requirements and Python's version."""
        yield from super().ingredients()
        yield (HERE / "pip_install.py").read_bytes()
        yield self.requirements.read_bytes()
        yield ".".join(platform.python_version_tuple()[:2]).encode()


@dataclass(frozen=True)
class CondaPart(Part):
    """Programs from conda-forge, for Linux on x86-64."""

    @property
    def packages(self) -> Path:
        """Return the file that pins every package with its build and its hash."""
        return HERE / "conda" / f"{self.name}.txt"

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe and the packages."""
        yield from super().ingredients()
        yield (HERE / "conda_install.py").read_bytes()
        yield self.packages.read_bytes()


@dataclass(frozen=True)
class MavenPart(Part):
    """Java libraries: the dependencies of the project in `java/<name>`."""

    @property
    def project(self) -> Path:
        """Return the folder of pom.xml."""
        return HERE / "java" / self.name

    @property
    def checksums(self) -> Path:
        """Return the file that pins every library, as `sha256sum` prints it."""
        return self.project / "libraries.sha256"

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe, the project and the checksums."""
        yield from super().ingredients()
        for path in (HERE / "maven_install.py", self.project / "pom.xml", self.checksums):
            yield path.read_bytes()


@dataclass(frozen=True)
class PulumiHomePart(Part):
    """A PULUMI_HOME with Pulumi, its Python language host and the installed providers."""

    def ingredients(self) -> Iterator[bytes]:
        """Yield the recipe and the language host."""
        yield from super().ingredients()
        for name in ("pulumi_home.py", "language_host.py", "pulumi-language-python"):
            yield (HERE / name).read_bytes()
