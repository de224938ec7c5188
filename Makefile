# The commands of the README and of CI; plain go does the rest.
.PHONY: demo install program test test-slow bench ci site release nemesis explore nodes deploy vm
.PHONY: long long-tests long-race long-mutants long-seeds long-explore

# Without the tag, Pebble compiles a zstd in C that the store never uses. The compiler and the linker are a third faster
# without debug information and with fewer garbage collections. The flags are in the environment, so that the tests
# which run go have them too.
override GOFLAGS := -gcflags=all=-dwarf=false '-toolexec=env GOGC=400 GOMEMLIMIT=2GiB' $(shell go env GOFLAGS) -tags=pebblegozstd
export GOFLAGS

# pg_query_go v5 defines strchrnul, which macOS declares itself from 15.4 on. Older versions must not get the flag.
ifeq ($(shell uname -s),Darwin)
ifeq ($(shell echo 'void *f = strchrnul;' | $(CC) -include string.h -fsyntax-only -xc - 2>/dev/null && echo yes),yes)
override CGO_CFLAGS := $(shell go env CGO_CFLAGS) -DHAVE_STRCHRNUL
export CGO_CFLAGS
endif
endif

demo:
	go run ./cmd/walle demo

install:
	go install -ldflags='-s -w' ./cmd/walle

# The program under test is linked once, unless the environment names one.
program:
	$(if $(WALLE_PROGRAM),,go build -ldflags='-s -w' -o walle ./cmd/walle)

# The targets name sqltests first, because it takes longest.
GO_TEST = WALLE_PROGRAM='$(or $(WALLE_PROGRAM),$(CURDIR)/walle)' go test -vet=off -count=1

# A test whose name ends in _Slow waits for real leases, needs other programs, or computes for seconds.
SLOW = _Slow$$|^TestScripts$$/_Slow$$
SLOW_PACKAGES = $(sort $(dir $(shell grep -rl --include='*_test.go' '^func Test.*_Slow' .)))

# The quick tests of every package, and every SQL script once. The scripts mostly wait, so one more package runs.
test: program
	$(GO_TEST) -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) ./sqltests ./...

# All other tests.
test-slow: program
	$(GO_TEST) -timeout 30m -run '$(SLOW)' ./sqltests $(SLOW_PACKAGES)

# For a release. Each part is a target too, and make -k goes on after a part that fails.
long: long-tests long-race long-mutants long-seeds long-explore

# The quick and the slow tests, with all their seeds and settings.
long-tests: program
	LONG_TESTS=1 $(GO_TEST) -timeout 1h ./sqltests ./...

# The slow tests that .ci/run cannot afford with the race detector.
long-race: program
	$(GO_TEST) -timeout 1h -race -short -run '_Slow$$' ./catalog ./engine ./engine/store ./control/archiver ./cmd/walle/backup

long-mutants:
	go run ./tools/mutants

# The simulators with slow links, lasting faults and slow nodes.
long-seeds:
	go run ./tools/simulate -q -slow -seeds 1..2000
	go run ./tools/simulate -q -leaders -seeds 1..5000
	$(GO_TEST) -timeout 1h -run 'TestSeeds$$' ./server/sim -args -leaders -seeds 1..1000
	$(GO_TEST) -timeout 1h -run 'TestSeeds$$' ./server/sim -args -slow -seeds 1..1000
	$(GO_TEST) -timeout 1h -run 'TestSeeds$$' ./server/sim -args -minority -shared -seeds 1..1000

# The beginning of the explorer's deep scopes.
long-explore:
	go run ./tools/explore -q -scope deep -states 10000000

# What this machine makes of it, on a cluster of its own; ARGS='window:size=100' and the like for less.
bench:
	go run ./cmd/walle bench --demo $(ARGS)

ci:
	.ci/run

# The manual with search and the reference of all commands, into _site. MKDOCS=serve shows it on http://127.0.0.1:8000.
MKDOCS = build
site: program
	WALLE_PROGRAM='$(or $(WALLE_PROGRAM),$(CURDIR)/walle)' tools/site/python -m mkdocs $(MKDOCS) -f tools/site/mkdocs.yml

# Tarballs and packages for amd64 and arm64, the wheel and the npm tarball, into dist.
release:
	packaging/release $(ARCHS)
	packaging/clients

# Real processes under all faults for 5 minutes; as root, else on loopback with fewer. ARGS='-duration 30m' for longer.
nemesis:
	go run ./tools/nemesis $(ARGS)

# The chart and the compose file, checked and then run as processes; as root, with helm and docker-compose.
deploy:
	go build -o walle ./cmd/walle
	go test -C tools/deploy .
	go run -C tools/deploy . -walle "$(CURDIR)/walle" compose
	go run -C tools/deploy . -walle "$(CURDIR)/walle" chart

# The .deb under systemd in an emulated machine, with power cuts; as root. ARGS='power clock' for some scenarios. It packs
# WALLE_PROGRAM if that is set, and builds nothing if DEB names a package.
vm:
	$(if $(DEB),,PREBUILT='$(abspath $(WALLE_PROGRAM))' TRIMPATH= packaging/release amd64)
	/usr/bin/python3 -Bu tools/vm --deb $(or $(DEB),dist/*_amd64.deb) $(ARGS)

# Every state of small worlds; some minutes.
explore:
	go run ./tools/explore

# Whole nodes in simulated time, with changes of names and crashes of all: about 50 ms a seed.
SEEDS ?= 1..100000
nodes:
	go test -v -timeout 0 ./server/sim -args -seeds $(SEEDS)
