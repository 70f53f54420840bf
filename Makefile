# Not in .SHELLFLAGS, which macOS's make 3.81 ignores.
SHELL := /bin/bash -euo pipefail
.DEFAULT_GOAL := help
# The recipes build and start things in the order of their prerequisites.
.NOTPARALLEL:
# Many container images set it. Each run of the program would then compile all its modules again.
export PYTHONDONTWRITEBYTECODE :=

# Where `make up` runs: devcluster (the local Kubernetes), kind (in Docker), or current (the kubeconfig's current context).
CLUSTER ?= devcluster
# The stack with a default backend and passphrase. kind has its own, because it needs other settings than dev.
DEV_STACK = $(if $(filter kind,$(CLUSTER)),kind,dev)
STACK ?= $(DEV_STACK)

VENV := .venv/bin
STATE := $(CURDIR)/.state
INSTALLED := .venv/installed
INSTALLED_FOR_TOOLS := .venv/installed-for-tools
INSTALLED_FOR_TESTS := .venv/installed-for-tests
# Every package is listed with its hashes, so pip need not look for dependencies.
PINNED := --no-deps --require-hashes
OWN_CLUSTER = $(if $(filter current,$(CLUSTER)),--own-cluster)
# How often `make soak` causes each fault.
RUNS ?= 3
RUN_AREAS := $(VENV)/python -m tests.support.areas
# In two steps, so that a failure of the first stops the recipe.
ENV = environment=$$($(MAKE) -s env CLUSTER=$(CLUSTER) STACK=$(STACK)); eval "$$environment"

.PHONY: help
help: ## List these targets
	@sed -nE -e 's/^##@ (.*)/\n\1/p' -e 's/^([a-z0-9]+):.*## (.*)/  \1\t\2/p' $(MAKEFILE_LIST) | sed 's/\$$\$$/$$/' | expand -t 14

##@ Run

KIND_NAME := consul-cluster
# kind leaves the user's kubeconfig and its current context alone.
KIND_KUBECONFIG = $(STATE)/kind.kubeconfig
KIND_FLAGS = --name $(KIND_NAME) --kubeconfig "$(KIND_KUBECONFIG)"
# Not empty if `make down` also deletes Kubernetes.
DISPOSABLE = $(filter devcluster/dev kind/kind,$(CLUSTER)/$(STACK))
# The file has the variables of the last `make up` of the stack dev in the default backend, until `make down`.
RUNS_ON = $(STATE)/runs-on
WHERE = CLUSTER=$(CLUSTER)$(if $(filter devcluster,$(CLUSTER)), DEVCLUSTER_NAME=$${DEVCLUSTER_NAME:-dev})
IS_DEFAULT_DEV = [[ $(STACK) = dev && "$${PULUMI_BACKEND_URL:-file://$(STATE)}" = "file://$(STATE)" ]]

.PHONY: up
up: QUIET := --quiet
up: own same doctor $(CLUSTER) unlocked ## Bring up the stack dev on a local Kubernetes; CLUSTER=kind uses Docker, CLUSTER=current your own
	@$(ENV); \
	pulumi stack select --create $(STACK); \
	if [ $(CLUSTER)/$(STACK) = devcluster/dev ]; then \
		grep -qE "ingressPort: \"?$$DEVCLUSTER_HTTPS_PORT\\b" Pulumi.dev.yaml \
			|| { echo "Setting ingressPort in Pulumi.dev.yaml to $$DEVCLUSTER_HTTPS_PORT, the port of the local Kubernetes."; \
				pulumi config set --stack dev ingressPort "$$DEVCLUSTER_HTTPS_PORT"; }; \
	fi; \
	pulumi up --stack $(STACK) --yes; \
	if $(IS_DEFAULT_DEV); then echo "$(WHERE)" > "$(RUNS_ON)"; fi; \
	outputs=$$(pulumi stack output --stack $(STACK) --shell); eval "$$outputs"; \
	kubectl get nodes; \
	kubectl get pods --namespace "$$namespace" --output wide; \
	kubectl exec --namespace "$$namespace" consul-0 -- consul members; \
	[ -z "$${uiUrl-}" ] || echo "The web UI: $$uiUrl (its CA: pulumi stack output caCertificate --stack $(STACK))"; \
	if [[ $(STACK) = $(DEV_STACK) && $${managementToken-} ]]; then \
		echo "Set up the shell for pulumi and kubectl:"; \
		echo '    eval "$$(make -s env$(if $(filter devcluster,$(CLUSTER)),, CLUSTER=$(CLUSTER)))"'; \
		echo "Then get the token to log in with, store a value, and change a setting:"; \
		echo "    pulumi stack output managementToken --show-secrets --stack $(STACK)"; \
		echo "    kubectl -n $$namespace exec consul-0 -- consul kv put -token-file /consul/acl/management-token hello world"; \
		echo "    pulumi config set clientReplicas 5 --stack $(STACK) && pulumi up --stack $(STACK)"; \
	fi

.PHONY: down
down: known same unlocked $(INSTALLED) ## Destroy the stack and the local Kubernetes; takes CLUSTER as make up does
	@: "Without a state there is no stack: a first make up was stopped, perhaps before Pulumi was built."; \
	if [[ -n "$(DISPOSABLE)" && -z "$${PULUMI_BACKEND_URL-}" && ! -e $(STATE)/.pulumi ]]; then exit; fi; \
	$(ENV); \
	if [ -n "$(DISPOSABLE)" ]; then export PULUMI_K8S_DELETE_UNREACHABLE=true; fi; \
	if error=$$(pulumi stack --stack $(STACK) 2>&1 >/dev/null); then pulumi destroy --stack $(STACK) --yes --skip-preview --refresh=false; \
	elif [[ $(STACK) != $(DEV_STACK) || $$error != *"no stack named"* ]]; then echo "$$error" >&2; exit 1; fi
	@if $(IS_DEFAULT_DEV); then rm -f "$(RUNS_ON)"; fi
	@if [ $(CLUSTER)/$(STACK) = devcluster/dev ]; then $(VENV)/devcluster down; fi
	@if [ $(CLUSTER)/$(STACK) = kind/kind ]; then kind delete cluster $(KIND_FLAGS); fi

.PHONY: env
env: own $(INSTALLED) ## Print the shell settings for pulumi and kubectl: eval "$$(make -s env)"; takes CLUSTER too
	@mkdir -p -m 700 $(STATE)
	@$(VENV)/toolchain env
	@echo 'export PATH="$(CURDIR)/$(VENV):$$PATH"'
	@if [ $(CLUSTER) = devcluster ]; then $(VENV)/devcluster env; fi
	@if [ $(CLUSTER) = kind ]; then echo 'export KUBECONFIG="$(KIND_KUBECONFIG)"'; fi
	@if [ $(STACK) = $(DEV_STACK) ]; then \
		echo 'export PULUMI_BACKEND_URL="$${PULUMI_BACKEND_URL:-file://$(STATE)}"'; \
		echo 'export PULUMI_CONFIG_PASSPHRASE="$${PULUMI_CONFIG_PASSPHRASE-development}"'; \
	fi

.PHONY: preview
preview: known engine ## Preview the stack STACK under the policy pack, without a cluster; COMMENT=FILE writes Markdown
	@# Where the shell has no backend, any will do: dev's.
	@environment=$$($(MAKE) -s env CLUSTER=current STACK=dev); eval "$$environment"; \
	$(VENV)/python -m tools.preview $(STACK) $(if $(OWN_CLUSTER),--refresh) \
		$(if $(COMMENT),--comment "$(COMMENT)") $(if $(APPROVED),--approved "$(APPROVED)")

##@ Develop

.PHONY: unit
unit: $(INSTALLED_FOR_TESTS) ## Run the unit tests of the Python modules: they need the Python packages only
	@$(RUN_AREAS) unit

.PHONY: test
test: lint ## Run the unit tests, and try every feature on a local Kubernetes
	@$(RUN_AREAS) unit scripts pods quick journey

.PHONY: e2e
e2e: area $(INSTALLED_FOR_TESTS) ## Run the tests of AREA=NAME, or of AREA=all; tests/areas.toml lists them
	@$(RUN_AREAS) "$(AREA)"

.PHONY: soak
soak: tools checkers ## Time faults (RUNS times, 3) and changes under load; HOURS=n: change clusters for n hours instead
ifdef HOURS
	@$(VENV)/python -m pytest --timeout=0 --hours=$(HOURS) tests/e2e/soak.py
else
	@$(VENV)/python -m pytest --timeout=3600 --soak=$(RUNS) tests/e2e
endif

.PHONY: programs
programs: $(INSTALLED_FOR_TESTS) ## Try the pages in docs/programs with the real programs; needs micromamba and Maven
	@$(RUN_AREAS) programs

.PHONY: lint
lint: $(INSTALLED_FOR_TESTS) ## Check style, types and generated files
	$(VENV)/ruff check
	$(VENV)/ruff format --check
	$(VENV)/pyright
	$(VENV)/python -m tools.reference --check

.PHONY: docs
docs: $(INSTALLED) ## Generate the reference pages and Pulumi.yaml's settings
	@$(VENV)/python -m tools.reference

.PHONY: bench
bench: tools checkers ## Measure, and print the table of docs/benchmarks.md
	$(VENV)/python -m tools.bench

##@ Prepare

.PHONY: known
known:
	@case "$(CLUSTER)" in devcluster|kind|current) ;; *) \
		echo 'CLUSTER = "$(CLUSTER)" cannot be used; allowed: devcluster (the default, a local Kubernetes), kind (in Docker),' \
			'current (the current context of your kubeconfig). For example: make up CLUSTER=kind' >&2; exit 1 ;; esac
	@[[ "$(STACK)" =~ ^[-A-Za-z0-9_./]+$$ ]] \
		|| { echo 'STACK = "$(STACK)" cannot be used; allowed: the name of a stack, such as dev' >&2; exit 1; }

# On another Kubernetes, `make down` would empty the stack's state and leave its pods.
.PHONY: same
same: known
	@$(IS_DEFAULT_DEV) && [ -e "$(RUNS_ON)" ] || exit 0; \
	recorded=$$(< "$(RUNS_ON)"); \
	[ "$$recorded" = "$(WHERE)" ] \
		|| { echo "The stack dev of this checkout runs with $$recorded, not with $(WHERE). To move it, first destroy it:" \
			"make down $$recorded. If that cluster is gone, delete $(RUNS_ON)." >&2; exit 1; }

# A Pulumi that was killed leaves its lock in the default backend.
.PHONY: unlocked
unlocked:
	@for lock in "$(STATE)"/.pulumi/locks/*/*/$(STACK)/*.json; do \
		grep -qsF "\"hostname\":\"$$HOSTNAME\"" "$$lock" || continue; \
		pid=$$(sed -nE 's/.*"pid":([0-9]+).*/\1/p' "$$lock"); \
		if [[ $$(LC_ALL=C; kill -0 "$$pid" 2>&1) = *"No such process"* ]]; then \
			echo "Removing the stack's lock: its process $$pid has ended."; rm "$$lock"; \
		fi; \
	done

.PHONY: area
area: python
	@python3 -c 'import sys; from tests.support.areas import chosen; chosen(sys.argv[1])' "$(AREA)"

.PHONY: own
own: known
	@[ $(STACK) = $(DEV_STACK) ] \
		|| [[ "$${PULUMI_BACKEND_URL-}" != "file://$(STATE)" && "$${PULUMI_CONFIG_PASSPHRASE-}" != development ]] \
		|| { echo "The stack $(STACK) needs its own backend and its own passphrase or secrets provider: those that this shell" \
			"has from \`make env\` are for $(DEV_STACK) only. Use another shell; see docs/production.md." >&2; exit 1; }

.PHONY: doctor
doctor: known python ## Show what this machine has and lacks for `make up`; takes CLUSTER too
	@python3 -m tools.doctor $(QUIET) $(OWN_CLUSTER) $(if $(filter kind,$(CLUSTER)),--kind)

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
	@$(VENV)/toolchain build cluster engine $(WITH)

.PHONY: checkers
checkers: $(INSTALLED_FOR_TESTS) ## Build what only tests need
	@$(VENV)/toolchain build checkers languages

.PHONY: engine
engine: $(INSTALLED) ## Build Pulumi and its providers, where no pulumi is installed
	@$(VENV)/toolchain build engine

# Beside the build, the remaining Python packages are installed, and the local Kubernetes starts as soon as its parts are
# built. In variables, because `make -n` would run lines with the variable MAKE in them.
BUILD = $(VENV)/python -m tools.toolchain.cli build --install "$(MAKE) -s $(INSTALLED)"
START = --start "$(MAKE) -s started"

.PHONY: devcluster
devcluster: $(INSTALLED_FOR_TOOLS)
	@$(BUILD) $(START)

.PHONY: started
started: $(INSTALLED_FOR_TOOLS)
	@$(VENV)/python -m tools.devcluster.cli up --image "$$($(VENV)/python -m tools.toolchain.cli consul-image)"

.PHONY: current
current: $(INSTALLED_FOR_TOOLS)
	@$(BUILD) engine
	@echo "Using the cluster of the current kubeconfig context."

.PHONY: kind
kind: engine
	@mkdir -p -m 700 $(STATE)
	@[ -e Pulumi.kind.yaml ] || cp examples/kind/Pulumi.dev.yaml Pulumi.kind.yaml
	@clusters=$$(kind get clusters); \
	if grep -qx $(KIND_NAME) <<< "$$clusters"; then kind export kubeconfig $(KIND_FLAGS); \
	else kind create cluster $(KIND_FLAGS) --config examples/kind/cluster.yaml; fi
	@echo "Waiting up to 300 s for kind's nodes to be Ready …"
	@kubectl --kubeconfig "$(KIND_KUBECONFIG)" wait nodes --all --for=condition=Ready --timeout=300s

$(INSTALLED_FOR_TOOLS): tools/requirements.txt | python
	@# All of it on standard error: `make -s env` prints for a shell.
	@echo "Installing the Python packages …" >&2
	@python3 -m venv .venv
	@$(VENV)/pip install --quiet $(PINNED) --requirement tools/requirements.txt >&2
	@touch $@

$(INSTALLED): requirements.txt pyproject.toml | $(INSTALLED_FOR_TOOLS)
	@$(VENV)/pip install --progress-bar off $(PINNED) --requirement requirements.txt >&2
	@$(VENV)/pip install --quiet --no-deps --no-build-isolation --editable . >&2
	@# Not in pyproject.toml: whoever installs the package gets `consul-cluster` only. After pip, which removes
	@# these commands with an older version of the package.
	@for tool in devcluster toolchain; do \
		printf '#!%s\nimport sys\n\nsys.path.insert(0, "%s")\nfrom tools.%s.cli import app\n\napp()\n' \
			"$(CURDIR)/$(VENV)/python" "$(CURDIR)" $$tool > $(VENV)/$$tool; \
		chmod +x $(VENV)/$$tool; \
	done
	@touch $@

$(INSTALLED_FOR_TESTS): tests/requirements.txt $(INSTALLED)
	@echo "Installing the Python packages that tests need …" >&2
	@$(VENV)/pip install $(PINNED) --requirement tests/requirements.txt >&2
	@touch $@
