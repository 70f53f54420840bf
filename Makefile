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
# A scenario is a folder of tests: tests/LEVEL/NAME. docs/reference/testing.md describes the levels.
LEVELS := gate full release
SCENARIOS := $(foreach level,$(LEVELS),$(patsubst %/parts.txt,%,$(sort $(wildcard tests/$(level)/*/parts.txt))))
FIRST_SCENARIOS := tests/unit tests/gate/repository tests/gate/dev
COMMA := ,
AREAS = $(patsubst all,$(LEVELS),$(subst $(COMMA), ,$(AREA)))
# The name of a level leaves out what `make test` runs.
named = $(filter %/$(1),tests/unit $(SCENARIOS)) $(filter tests/$(1)/%,$(filter-out $(FIRST_SCENARIOS),$(SCENARIOS)))
HOURS ?= 1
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
	@$(VENV)/python -m pytest --numprocesses=2 --dist=loadfile --ignore-glob='*_script.py' --ignore-glob='*_scripts.py' tests/unit

.PHONY: test
test: lint $(FIRST_SCENARIOS) ## Run lint and the quick tests, and try the stack dev on a local Kubernetes

# Python then compiles only the modules that the tests import.
test: export PIP_COMPILE := false

.PHONY: e2e
e2e: ## Run the scenarios or levels that AREA=NAME,NAME lists, one at a time; AREA=all is all but make test
	$(if $(filter %$(COMMA),$(lastword $(AREA))),$(error AREA = $(AREA) ends with a comma; put no space between the names))
	$(foreach name,$(or $(AREAS),(empty)),$(if $(strip $(call named,$(name))),,$(error \
		AREA = $(name) cannot be used; allowed: all $(LEVELS) unit $(notdir $(SCENARIOS)))))
	@$(MAKE) --no-print-directory --keep-going $(foreach name,$(AREAS),$(call named,$(name)))

# In a broken cluster, each remaining test would wait for its time limit.
SCENARIO_OPTIONS = --verbose --maxfail=5
# Only tests without a cluster run side by side. Those of `pods` mostly wait, so five can share two cores.
tests/unit tests/gate/repository tests/gate/contracts tests/full/offline: SCENARIO_OPTIONS = --numprocesses=2 --dist=loadfile
tests/gate/pods: SCENARIO_OPTIONS = --numprocesses=5 --dist=loadfile

.PHONY: tests/unit $(SCENARIOS)
tests/unit $(SCENARIOS): $(INSTALLED_FOR_TESTS)
	@$(TOOLCHAIN) build $$(cat $@/parts.txt)
	$(VENV)/python -m pytest $(SCENARIO_OPTIONS) $@

.PHONY: soak
soak: $(INSTALLED_FOR_TESTS) tools ## Change clusters under load and random faults, for HOURS=n hours (1)
	@$(VENV)/python -m pytest --timeout=0 --hours=$(HOURS) tests/soak.py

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

# What `make soak` also needs. Built beside Consul, the previous version takes a third of the time.
soak: WITH := consul-previous-image linearizability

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
		$(if $(CONSUL_BINARY),--image "$$($(TOOLCHAIN) consul-image --examples)") --image "$$($(TOOLCHAIN) python-image)"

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
