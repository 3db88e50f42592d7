# From version 15 on, RDS refuses connections without TLS by default (rds.force_ssl; "Updating
# applications to connect to PostgreSQL DB instances using new SSL/TLS certificates").
resource "aws_db_instance" "catalog" {
  identifier     = var.name
  engine         = "postgres"
  engine_version = var.database.major_version
  instance_class = var.database.instance_class
  db_name        = "needle"
  port           = 5432

  # RDS keeps this password in Secrets Manager, so the state has none. needle has its own role.
  username                    = "postgres"
  manage_master_user_password = true

  # The standby is synchronous ("Multi-AZ DB instance deployments"), so a failover needs no repair.
  multi_az = var.database.multi_az

  storage_type          = "gp3"
  storage_encrypted     = true
  allocated_storage     = 20
  max_allocated_storage = 200

  publicly_accessible    = false
  db_subnet_group_name   = aws_db_subnet_group.catalog.name
  vpc_security_group_ids = [aws_security_group.catalog.id]

  backup_retention_period   = var.database.backup_days
  copy_tags_to_snapshot     = true
  deletion_protection       = var.deletion_protection
  skip_final_snapshot       = !var.deletion_protection
  final_snapshot_identifier = "${var.name}-final"

  tags = var.tags

  # A destroy goes in reverse order. So a protected database stops it before these are gone.
  depends_on = [
    aws_iam_role_policy.records,
    aws_s3_bucket_lifecycle_configuration.records,
    aws_s3_bucket_policy.records,
    aws_s3_bucket_server_side_encryption_configuration.records,
    aws_vpc_security_group_ingress_rule.clients,
  ]
}

resource "aws_db_subnet_group" "catalog" {
  name       = var.name
  subnet_ids = var.subnet_ids
  tags       = var.tags
}

resource "aws_security_group" "catalog" {
  name        = "${var.name}-catalog"
  description = "PostgreSQL of needle"
  vpc_id      = var.vpc_id
  tags        = var.tags
}

# `for_each` would refuse groups that are created in the same run.
resource "aws_vpc_security_group_ingress_rule" "clients" {
  count = length(var.client_security_group_ids)

  security_group_id            = aws_security_group.catalog.id
  referenced_security_group_id = var.client_security_group_ids[count.index]
  ip_protocol                  = "tcp"
  from_port                    = 5432
  to_port                      = 5432
  tags                         = var.tags
}
