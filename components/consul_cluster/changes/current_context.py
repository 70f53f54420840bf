"""Run kubectl in its current context, for what the Kubernetes provider cannot do."""

import shutil
import subprocess


def kubectl(*arguments: str, seconds: float, stdin: str = "") -> str:
    """Return what kubectl prints. Raises TimeoutError after `seconds`, or OSError with its last message if it fails."""
    if not shutil.which("kubectl"):
        raise OSError("kubectl is not on the PATH")
    command = ["kubectl", *arguments]
    try:
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False, timeout=seconds)
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"kubectl did not answer within {seconds:.0f} s") from None
    if result.returncode:
        raise OSError("kubectl failed: " + result.stderr.strip().rpartition("\n")[2])
    return result.stdout
