# For each alert, cases in which it fires at minute 40, and cases in which it does not. A case has
# series of one node, with a value for each minute in the notation of promtool: `0+2x3` is 0 2 4 6.
# The node is up, unless the case says otherwise.
NeedleDown:
  fires:
    - up: 1+0x30 0+0x10
    - up: 1+0x20 stale
    - up: 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1
    - up: _
      up{component="ingest"}: 1+0x20 stale
      up{component="index"}: 1+0x40
      up{component="query"}: 1+0x40
    - up: _
      up{component="ingest"}: 1+0x40
      up{component="index"}: 1+0x20 stale
      up{component="query"}: 1+0x40
    - up: _
      up{component="ingest"}: 1+0x40
      up{component="index"}: 1+0x40
      up{component="query"}: 1+0x20 stale
  silent:
    - up: _
      up{component="ingest"}: 1+0x40
      up{component="index"}: 1+0x40
      up{component="query"}: 1+0x40
    - up{component="single"}: 1+0x40
    - up{pod="removed"}: _x32 0 0 stale
    - up: 1+0x33 0+0x3 1+0x3
    - up: 1+0x37 0+0x3

NeedleRefusesRecords:
  fires:
    - needle_ingest_refused_requests_total{reason="busy"}: 0+10x40
      needle_ingest_requests_total{signal="logs"}: 0+100x40
    - needle_ingest_refused_requests_total{reason="store"}: 0+10x40
    - needle_ingest_refused_requests_total{reason="unauthenticated"}: 0+10x40
    - needle_ingest_refused_requests_total{reason="unauthenticated"}: 0+10x40
      needle_ingest_requests_total{signal="logs"}: 0+100x40
    - needle_http_requests_total{route="/readyz", status="503"}: 0+12x40
  silent:
    - needle_ingest_refused_requests_total{reason="busy"}: 0+2x40
      needle_ingest_requests_total{signal="logs"}: 0+100x40
    - needle_ingest_refused_requests_total{reason="unauthenticated"}: 0+2x40
      needle_ingest_requests_total{signal="logs"}: 0+100x40
    - needle_http_requests_total{route="/readyz", status="503"}: 0+1x40
      needle_http_requests_total{route="/readyz", status="200"}: 0+11x40

NeedleLosesRecords:
  fires:
    - needle_records_mismatches_total: 0+0x39 1
    - needle_records_mismatches_total: 0+0x40
      needle_storage_wal_lost_frames_total: 3+0x40
    - needle_ingest_dead_letters_total: 0+0x30 1+0x10
    - needle_kafka_expired_messages_total: 0+0x30 500+0x10
  silent:
    - needle_records_mismatches_total: 0+0x40
      needle_storage_wal_lost_frames_total: 0+0x40
      needle_ingest_dead_letters_total: 0 1+0x40

NeedleCatalogLost:
  fires:
    - needle_cluster_catalog_lost: 0+0x37 1+0x3
  silent:
    - needle_cluster_catalog_lost: 1+0x37 0+0x3

NeedleIndexBehind:
  fires:
    - needle_cluster_unflushed_age_seconds: 30+0x30 60+60x10
  silent:
    - needle_cluster_unflushed_age_seconds: 70+0x37 200+0x3

NeedleBackgroundWorkFails:
  fires:
    - needle_storage_step_failures_total{step="merge"}: 0+1x40
    - needle_cluster_catalog_failures_total: 0+1x40
  silent:
    - needle_storage_step_failures_total{step="merge"}: 0+0x32 5+0x8
      needle_cluster_catalog_failures_total: 0+0x15 90+0x25

NeedleQueriesFail:
  fires:
    - needle_queries_total{outcome="failed"}: 0+10x40
      needle_queries_total{outcome="answered"}: 0+90x40
    - needle_cluster_repeated_queries_total: 0+1x40
    - needle_cluster_failed_scan_parts_total: 0+1x40
  silent:
    - needle_queries_total{outcome="failed"}: 0+1x40
      needle_queries_total{outcome="refused"}: 0+90x40
    - needle_cluster_repeated_queries_total: 0+0x36 4+0x4

NeedleStorageFillsUp:
  fires:
    - needle_storage_disk_limit_near: 1+0x40
    - needle_storage_disk_limit_held: 1+0x40
    - needle_storage_disk_limit_near: 0+0x40
      needle_storage_retention_held: 1+0x40
    - needle_disk_free_bytes: 9+0x40
      needle_disk_size_bytes: 100+0x40
  silent:
    - needle_disk_free_bytes: 11+0x40
      needle_disk_size_bytes: 100+0x40
    - needle_storage_disk_limit_near: 0+0x35 1+0x5

NeedleAlertingFails:
  fires:
    - needle_alerts_evaluations_total{outcome="failed"}: 0+1x40
    - needle_alerts_notifications_total{outcome="failed"}: 0+1x40
    - needle_alerts_rule_file_valid: 0+0x40
  silent:
    - needle_alerts_evaluations_total{outcome="ok"}: 0+1x40
      needle_alerts_notifications_total{outcome="failed"}: 0+0x35 2+0x5
      needle_alerts_rule_file_valid: 1+0x40

# The clock of promtool begins at 0. These are 13 and 15 days.
NeedleCertificateExpires:
  fires:
    - needle_tls_certificate_ends_timestamp_seconds: 1123200+0x40
  silent:
    - needle_tls_certificate_ends_timestamp_seconds: 1296000+0x40
