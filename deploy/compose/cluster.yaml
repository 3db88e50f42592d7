# The three roles of a cluster, with PostgreSQL, MinIO, Prometheus and Grafana. See docs/compose.md.
#
#     sh init.sh && docker compose --file cluster.yaml up --detach
name: needle-cluster

x-node: &node
  extends: { file: base.yaml, service: needle }
  environment:
    NEEDLE_STORE: s3://needle/records?endpoint=http://minio:9000&region=us-east-1
    NEEDLE_CATALOG: postgres://needle@postgres:5432/needle
    NEEDLE_PEER_TOKEN_FILE: /run/secrets/peer
    AWS_ACCESS_KEY_ID: needle
    AWS_SECRET_ACCESS_KEY: ${S3_SECRET_KEY:?run init.sh}
    PGPASSWORD: ${CATALOG_PASSWORD:?run init.sh}
  secrets: [peer]
  networks: [default, storage]
  # A node waits until both answer. This order lets it finish its work at a shutdown.
  depends_on: [postgres, minio]

services:
  ingest:
    <<: *node
    command: [serve, --role=ingest, "--peer-listen=0.0.0.0:7118", "--peer-advertise=ingest:7118"]
    ports: ["127.0.0.1:4317:4317", "127.0.0.1:4318:4318", "127.0.0.1:7119:7117"]
    volumes: ["ingest:/data"]

  index:
    <<: *node
    command: [serve, --role=index]
    volumes: ["index:/data"]

  query:
    <<: *node
    command: [serve, --role=query]
    ports: ["127.0.0.1:7117:7117"]
    volumes: ["query:/data"]

  # Variables, user and folders are those of postgres/content.md in docker-library/docs.
  postgres:
    extends: { file: base.yaml, service: confined }
    image: postgres:17
    user: postgres
    environment:
      POSTGRES_DB: needle
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?run init.sh}
      CATALOG_PASSWORD: ${CATALOG_PASSWORD:?run init.sh}
    networks: [storage]
    tmpfs: ["/var/run/postgresql:mode=1777"]
    volumes:
      - ../postgres/role.sql:/docker-entrypoint-initdb.d/role.sql:ro
      - postgres:/var/lib/postgresql/data
    stop_grace_period: 1m

  minio:
    extends: { file: base.yaml, service: confined }
    build: minio
    # On a single drive, a folder is a bucket.
    command:
      - sh
      - -ec
      - mkdir -p /data/needle; exec minio server --address 0.0.0.0:9000 --certs-dir /tmp /data
    environment:
      MINIO_ROOT_USER: needle
      MINIO_ROOT_PASSWORD: ${S3_SECRET_KEY:?run init.sh}
      MINIO_BROWSER: "off"
      MINIO_UPDATE: "off"
    networks: [storage]
    volumes: ["minio:/data"]

  prometheus:
    extends: { file: base.yaml, service: prometheus }
    volumes: ["./prometheus/cluster.yaml:/etc/prometheus/prometheus.yml:ro"]

  grafana:
    extends: { file: base.yaml, service: grafana }
    environment: { NEEDLE_URL: "http://query:7117" }

networks:
  storage: { internal: true }

secrets:
  admin: { file: tokens/admin }
  ingest: { file: tokens/ingest }
  read: { file: tokens/read }
  peer: { file: tokens/peer }

volumes:
  grafana:
  index:
  ingest:
  minio:
  postgres:
  prometheus:
  query:
