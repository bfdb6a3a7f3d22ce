# From the repository's root: docker build -f crates/ringwright/examples/lockd/Dockerfile -t lockd .
FROM rust:1.95-trixie AS build
COPY . /src
RUN cargo install --locked --path /src/crates/ringwright/examples/lockd --root /out

FROM debian:trixie-slim
# Operators call the instance's own port with curl.
RUN apt-get update && apt-get install -y --no-install-recommends curl && rm -r /var/lib/apt/lists
COPY --from=build /out/bin/lockd /usr/local/bin/
RUN install -d -o 10001 -g 10001 /data
USER 10001:10001
ENV LOCKD_HTTP=0.0.0.0:8000 LOCKD_ADMIN=127.0.0.1:9000 LOCKD_STORE=/data/lockd LOCKD_KEY=/run/secrets/key
CMD ["lockd"]
