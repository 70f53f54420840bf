# This file names commands and their order. Decisions, locks and messages are in tools/make.

# Not in .SHELLFLAGS, which macOS's make 3.81 ignores.
SHELL := /bin/bash -euo pipefail
.DEFAULT_GOAL := help
# The recipes build and start things in the order of their prerequisites.
.NOTPARALLEL:
# Many container images set it. Each run of the program would then compile all its modules again.
export PYTHONDONTWRITEBYTECODE :=

# Where `make up` runs: devcluster (the local Kubernetes), kind (in Docker), or current (the kubeconfig's current context).
CLUSTER ?= devcluster
# kind has its own stack, because it needs other settings than dev.
STACK ?= $(if $(filter kind,$(CLUSTER)),kind,dev)
KIND_NAME := consul-cluster

VENV := .venv/bin
STATE := $(CURDIR)/.state
INSTALLED := .venv/installed
INSTALLED_FOR_TOOLS := .venv/installed-for-tools
INSTALLED_FOR_TESTS := .venv/installed-for-tests
# Every package is listed with its hashes, so pip need not look for dependencies.
PINNED := --no-deps --require-hashes
# How often `make soak` causes each fault.
RUNS ?= 3
# JOBS is how many areas of tests run at a time: two by default.
RUN_AREAS = $(VENV)/python -m tests.support.runner --jobs="$(JOBS)"
# Without AGAIN=1, the areas that have passed with the same files are skipped.
RESUME_AREAS = $(RUN_AREAS) $(if $(filter-out 0 no false,$(AGAIN)),--again)
# Like Python's -m, but Ctrl-C ends with a message instead of a traceback.
MODULE := -m tools.make.interruptible
PIP_INSTALL := $(VENV)/python $(MODULE) pip install
TOOLCHAIN := $(VENV)/python $(MODULE) tools.toolchain.cli
VARIABLES = --cluster="$(CLUSTER)" --stack="$(STACK)" --state="$(STATE)" --venv="$(VENV)" --kind-name="$(KIND_NAME)"
# CHECK runs before anything is installed.
CHECK = python3 $(MODULE) tools.make $(VARIABLES)
RECIPE = $(VENV)/python $(MODULE) tools.make $(VARIABLES)

.PHONY: help
help: ## List these targets
	@sed -nE -e 's/^##@ (.*)/\n\1/p' -e 's/^([a-z0-9]+):.*## (.*)/  \1\t\2/p' $(MAKEFILE_LIST) | sed 's/\$$\$$/$$/' | expand -t 14

##@ Run

.PHONY: up
up: QUIET := --quiet
up: own development same doctor $(CLUSTER) unlocked ## Bring up the stack dev on a local Kubernetes; CLUSTER=kind uses Docker, CLUSTER=current your own
	@$(RECIPE) up

.PHONY: down
down: own development same unlocked $(INSTALLED) ## Destroy the stack and the local Kubernetes; takes CLUSTER as make up does
	@$(RECIPE) down

.PHONY: env
env: own $(INSTALLED) ## Print the shell settings for pulumi and kubectl: eval "$$(make -s env)"; takes CLUSTER too
	@$(RECIPE) env

.PHONY: preview
preview: known engine ## Preview the stack STACK under the policy pack, without a cluster; COMMENT=FILE writes Markdown
	@$(RECIPE) preview $(if $(COMMENT),--comment "$(COMMENT)") $(if $(APPROVED),--approved "$(APPROVED)")

##@ Develop

.PHONY: unit
unit: $(INSTALLED_FOR_TESTS) ## Run the unit tests of the Python modules: they need the Python packages only
	@$(RUN_AREAS) --again unit

.PHONY: test
test: lint ## Run lint and the quick tests, and try the stack dev on a local Kubernetes
	@$(RUN_AREAS) --again mission

# Python then compiles only the modules that the tests import.
test: export PIP_COMPILE := false

.PHONY: e2e
e2e: area $(INSTALLED_FOR_TESTS) ## Run the tests of AREA=NAME, or of AREA=all; tests/areas.toml lists them
	@$(RESUME_AREAS) "$(AREA)"

.PHONY: soak
soak: tools checkers ## Run the deep tests, and time faults (RUNS times, 3) under load; HOURS=n: change clusters for n hours instead
ifdef HOURS
	@$(VENV)/python -m pytest --timeout=0 --hours=$(HOURS) tests/e2e/soak.py
else
	@# The faults are timed even if a deep area fails, but not after Ctrl-C.
	@deep=0; $(RESUME_AREAS) deep || deep=$$?; \
		[ $$deep = 130 ] || $(VENV)/python -m pytest --timeout=3600 --soak=$(RUNS) tests/e2e; exit $$deep
endif

.PHONY: programs
programs: $(INSTALLED_FOR_TESTS) ## Try the pages in docs/how-to/programs with the real programs; needs micromamba and Maven
	@$(RUN_AREAS) --again programs

.PHONY: lint
lint: $(INSTALLED_FOR_TESTS) ## Check style, types, imports and generated files
	$(VENV)/ruff check
	$(VENV)/ruff format --check
	$(VENV)/pyright
	$(VENV)/lint-imports --no-logo
	$(VENV)/python -m tools.reference --check

.PHONY: docs
docs: $(INSTALLED) ## Generate the reference pages and Pulumi.yaml's settings
	@$(VENV)/python -m tools.reference

.PHONY: bench
bench: tools checkers ## Measure, and print the tables of docs/reference/benchmarks.md
	$(VENV)/python -m tools.bench

##@ Prepare

# Refuse an unknown CLUSTER or an invalid STACK.
.PHONY: known
known: python
	@$(CHECK) known

# Refuse the backend and passphrase of dev for another stack.
.PHONY: own
own: known
	@$(CHECK) own

# Refuse a stack whose settings file says production.
.PHONY: development
development: known
	@$(CHECK) development

# Refuse another Kubernetes than the one that the stack dev runs on.
.PHONY: same
same: known
	@$(CHECK) same

# Remove the lock of a Pulumi that was killed.
.PHONY: unlocked
unlocked: known
	@$(CHECK) unlocked

.PHONY: area
area: python
	@python3 -c 'import sys; from tests.support.areas import chosen; chosen(sys.argv[1])' "$(AREA)"

.PHONY: doctor
doctor: known ## Show what this machine has and lacks for `make up`; takes CLUSTER too
	@python3 $(MODULE) tools.doctor $(QUIET) $(if $(filter current,$(CLUSTER)),--own-cluster) $(if $(filter kind,$(CLUSTER)),--kind)

# In shell, because Python may be missing.
.PHONY: python
python:
	@python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))' \
		|| { echo "Python 3.11 or newer is needed as python3: install it, for example with apt-get install python3 python3-venv, or brew install python" >&2; exit 1; }

.PHONY: packages
packages: $(INSTALLED_FOR_TESTS) ## Install the Python packages, those for tests included

# `make soak` also needs the previous version of Consul. Built beside Consul, it takes a third of the time.
soak: WITH := consul-previous-image

.PHONY: tools
tools: $(INSTALLED) ## Build Pulumi and the local Kubernetes
	@$(TOOLCHAIN) build cluster engine $(WITH)

.PHONY: checkers
checkers: $(INSTALLED_FOR_TESTS) ## Build what only tests need
	@$(TOOLCHAIN) build checkers languages

.PHONY: engine
engine: $(INSTALLED) ## Build Pulumi and its providers, where no pulumi is installed
	@$(TOOLCHAIN) build engine

# Beside the build, the remaining Python packages are installed, and the local Kubernetes starts as soon as its parts are
# built. In variables, because `make -n` would run lines with the variable MAKE in them.
BUILD = $(TOOLCHAIN) build --install "$(MAKE) -s $(INSTALLED)"
START = --start "$(MAKE) -s started"

.PHONY: devcluster
devcluster: $(INSTALLED_FOR_TOOLS)
	@$(BUILD) $(START)

.PHONY: started
started: $(INSTALLED_FOR_TOOLS)
	@$(VENV)/python $(MODULE) tools.devcluster.cli up --image "$$($(TOOLCHAIN) consul-image)" \
		--image "$$($(TOOLCHAIN) python-image)"

.PHONY: current
current: $(INSTALLED_FOR_TOOLS)
	@$(BUILD) engine
	@echo "Using the cluster of the current kubeconfig context."

.PHONY: kind
kind: engine
	@$(RECIPE) kind

$(INSTALLED_FOR_TOOLS): tools/requirements.txt | python
	@# All of it on standard error: `make -s env` prints for a shell.
	@echo "Installing the Python packages …" >&2
	@python3 $(MODULE) venv .venv
	@$(PIP_INSTALL) --quiet $(PINNED) --requirement tools/requirements.txt >&2
	@touch $@

$(INSTALLED): requirements.txt pyproject.toml | $(INSTALLED_FOR_TOOLS)
	@$(PIP_INSTALL) --progress-bar off $(PINNED) --requirement requirements.txt >&2
	@$(PIP_INSTALL) --quiet --no-deps --no-build-isolation --editable . >&2
	@# After pip, which removes these commands with an older version of the package.
	@$(RECIPE) commands
	@touch $@

$(INSTALLED_FOR_TESTS): tests/requirements.txt $(INSTALLED)
	@echo "Installing the Python packages that tests need …" >&2
	@$(PIP_INSTALL) $(PINNED) --requirement tests/requirements.txt >&2
	@touch $@
