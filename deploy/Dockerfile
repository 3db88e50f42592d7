# Builds needle and runs it as an unprivileged user. By default it is reachable only inside the
# container. See docs/operations.md for remote connections.
#
#     docker build --file deploy/Dockerfile --build-arg COMMIT=$(git rev-parse HEAD) --tag needle .

FROM node:26-bookworm-slim AS ui
WORKDIR /needle/web/ui
COPY web/ui/package.json web/ui/package-lock.json web/ui/.npmrc ./
RUN npm ci
COPY web/ui ./
RUN npm run build

FROM rust:1.100-bookworm AS program
WORKDIR /needle
COPY . .
COPY --from=ui /needle/web/ui/dist web/ui/dist
ARG COMMIT=""
RUN sh deploy/build-in-image.sh /out/usr "$COMMIT"

FROM debian:bookworm-slim
# needle verifies object stores and databases with the CA certificates of the system.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/*
# OpenShift runs a container as any user of the group 0 (its "Support arbitrary user ids").
RUN useradd --system --uid 10001 --no-create-home --shell /usr/sbin/nologin needle \
    && install -d -o needle -g root -m 0770 /data
COPY --from=program /out/usr /usr
ARG COMMIT=""
LABEL org.opencontainers.image.title="needle" \
    org.opencontainers.image.licenses="Apache-2.0" \
    org.opencontainers.image.revision="$COMMIT"
# Kubernetes can verify `runAsNonRoot` only for a number (kubelet, security_context_others.go).
USER 10001
VOLUME /data
ENV NEEDLE_DATA=/data
# OTLP/gRPC, OTLP/HTTP, UI and API.
EXPOSE 4317 4318 7117
# The server is ready when it accepts records. With TLS, the check only needs a response of the port.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/7117; printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3; grep -qE ' 200 |speaks TLS' <&3"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/needle"]
CMD ["serve"]
