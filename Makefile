# The commands of the README and of CI; plain go does the rest, after ". tools/env".
.PHONY: compiler demo install program test test-slow long bench ci site release nemesis explore nodes deploy vm

GO = . tools/env && go
WITH_PROGRAM = WALLE_PROGRAM=$$(tools/program) && export WALLE_PROGRAM &&

# With too new a Go or without a C compiler, go would compile for minutes, and then miss some functions of a library.
demo install program test: compiler
compiler:
	@. tools/env && go version >/dev/null && go_is_supported || { \
		echo "WALLE needs Go 1.27: install it, or set GOTOOLCHAIN=$$supported_go to let go fetch it." >&2; exit 1; }
	@cc=$$(go env CC) && { command -v "$${cc%% *}" >/dev/null && [ "$$(go env CGO_ENABLED)" = 1 ] || { \
		echo "WALLE needs cgo and a C compiler: install $$cc or set CC, and do not set CGO_ENABLED=0." >&2; exit 1; }; }

demo:
	$(GO) run ./cmd/walle demo

install:
	$(GO) install ./cmd/walle

program:
	$(GO) build -o walle ./cmd/walle

# A test whose name ends in _Slow waits for real leases, needs other programs, or computes for seconds.
SLOW = _Slow$$|^TestScripts$$/_Slow$$
SLOW_PACKAGES = $(sort $(dir $(shell grep -rl --include='*_test.go' '^func Test.*_Slow' .)))

# The quick tests of every package, and every SQL script once. Go repeats only those whose inputs have changed. The
# scripts take longest and mostly wait, so they begin first, and one more package runs beside them.
test:
	$(WITH_PROGRAM) $(GO) test -vet=off -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) ./sqltests ./...

# All other tests. They run programs that Go's cache of results does not know.
test-slow:
	$(WITH_PROGRAM) $(GO) test -vet=off -count=1 -timeout 30m -run '$(SLOW)' ./sqltests $(SLOW_PACKAGES)

# What a release has to pass beyond .ci/run. It resumes where it stopped. make long-searches looks for new faults, and
# make long-web runs one part: .ci/long lists them.
long:
	.ci/long

long-%:
	.ci/long $*

# What this machine makes of it, on a cluster of its own; ARGS='window:size=100' and the like for less.
bench:
	$(GO) run ./cmd/walle bench --demo $(ARGS)

ci:
	.ci/run

# The manual with search and the reference of all commands, into _site. MKDOCS=serve shows it on http://127.0.0.1:8000.
MKDOCS = build
site:
	$(WITH_PROGRAM) tools/site/python -m mkdocs $(MKDOCS) -f tools/site/mkdocs.yml

# Tarballs and packages for amd64 and arm64, the wheel and the npm tarball, into dist.
release:
	packaging/release $(ARCHS)
	packaging/clients

# Real processes under all faults for 5 minutes; as root, else on loopback with fewer. ARGS='-duration 30m' for longer.
nemesis:
	$(GO) run ./tools/nemesis $(ARGS)

# The chart and the compose file, checked and then run as processes; as root, with helm and docker-compose.
# ARGS='-rollouts 10 -from OLDER_PROGRAM' for more.
deploy:
	$(GO) test -C tools/deploy .
	$(WITH_PROGRAM) $(GO) run -C tools/deploy . -walle "$$WALLE_PROGRAM" compose
	$(WITH_PROGRAM) $(GO) run -C tools/deploy . -walle "$$WALLE_PROGRAM" $(ARGS) chart

# The .deb under systemd in an emulated machine, with power cuts; as root. ARGS='power clock' for some scenarios. It packs
# WALLE_PROGRAM if that is set, and builds nothing if DEB names a package.
vm:
	$(if $(DEB),,PREBUILT='$(abspath $(WALLE_PROGRAM))' RELEASE_CFLAGS=-O1 packaging/release amd64)
	/usr/bin/python3 -Bu tools/vm --deb $(or $(DEB),dist/*_amd64.deb) $(ARGS)

# Every state of small worlds; some minutes.
explore:
	$(GO) run ./tools/explore

# Whole nodes in simulated time, with changes of names and crashes of all: about 50 ms a seed.
SEEDS ?= 1..100000
nodes:
	$(GO) test -v -timeout 0 ./server/sim -args -seeds $(SEEDS)
