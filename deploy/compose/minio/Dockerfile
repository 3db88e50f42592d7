# MinIO is distributed only as source, and no image has the security fix of this release
# (github.com/minio/minio/issues/21647).
FROM golang:1.25-bookworm AS program
RUN CGO_ENABLED=0 go install github.com/minio/minio@RELEASE.2025-10-15T17-29-55Z

FROM debian:bookworm-slim
RUN useradd --uid 10002 --no-create-home --home-dir /tmp minio && install -d -o minio /data
COPY --from=program /go/bin/minio /usr/bin/minio
USER 10002
