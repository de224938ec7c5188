# The commands of the README and of CI; plain go does the rest.
.PHONY: demo install test long bench ci release nemesis explore nodes deploy

# Without this tag, Pebble compiles a zstd in C that the store never uses. It is in the environment, so that the tests
# which build the program have it too.
override GOFLAGS := $(shell go env GOFLAGS) -tags=pebblegozstd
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

# The packages with the longest tests begin first: at the end of the list, they would run alone.
test:
	go test ./sqltests ./cmd/walle ./...

# The tests with all their seeds and settings, and every mutant. Run it before a release.
long:
	LONG_TESTS=1 go test -timeout 1h ./...
	go run ./tools/mutants

# What this machine makes of it, on a cluster of its own; ARGS='window:size=100' and the like for less.
bench:
	go run ./cmd/walle bench --demo $(ARGS)

ci:
	.ci/run

# Tarballs and packages for amd64 and arm64, into dist.
release:
	packaging/release $(ARCHS)

# Real processes under all faults for 5 minutes; as root, else on loopback with fewer. ARGS='-duration 30m' for longer.
nemesis:
	go run ./tools/nemesis $(ARGS)

# The chart and the compose file, checked and then run as processes; as root, with helm and docker-compose.
deploy:
	go build -o walle ./cmd/walle
	go test -C tools/deploy .
	go run -C tools/deploy . -walle "$(CURDIR)/walle" compose
	go run -C tools/deploy . -walle "$(CURDIR)/walle" chart

# Every state of small worlds; some minutes.
explore:
	go run ./tools/explore

# Whole nodes in simulated time, with changes of names and crashes of all: about 50 ms a seed.
SEEDS ?= 1..100000
nodes:
	go test -v -timeout 0 ./server/sim -args -seeds $(SEEDS)
