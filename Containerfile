# podman build --pull -t walle .      or docker build --pull -f Containerfile -t walle .
# With --pull, the build gets the newest patch release of Go.
FROM docker.io/library/golang:1.27-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ENV GOFLAGS=-tags=pebblegozstd
RUN go build -ldflags='-s -w' -o /out/walle ./cmd/walle && go run ./tools/notices >/out/THIRD_PARTY_NOTICES

FROM docker.io/library/debian:bookworm-slim
RUN useradd --system --user-group --uid 900 --home-dir /var/lib/walle --create-home walle
# For backups to an https:// endpoint.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/walle /usr/bin/walle
COPY --from=build /out/THIRD_PARTY_NOTICES /src/LICENSE /usr/share/doc/walle/
USER 900:900
WORKDIR /var/lib/walle
VOLUME /var/lib/walle
# Beyond loopback it listens only with WALLE_INSECURE=true, which is for the user to say.
ENV WALLE_DATA=/var/lib/walle/data WALLE_SQL=:7432 WALLE_PEER=:7433 WALLE_HTTP=:7434
EXPOSE 7432 7433 7434
ENTRYPOINT ["walle"]
CMD ["start"]
