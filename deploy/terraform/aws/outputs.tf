locals {
  bucket  = aws_s3_bucket.records
  catalog = "${aws_db_instance.catalog.endpoint}/${aws_db_instance.catalog.db_name}"
}

output "helm_values" {
  description = "Values for the chart, as YAML. They hold no secret."
  value = yamlencode({
    mode = "cluster"
    serviceAccount = {
      name        = var.name
      annotations = { "eks.amazonaws.com/role-arn" = aws_iam_role.servers.arn }
    }
    cluster = {
      store = { url = "s3://${local.bucket.id}/${local.prefix}?region=${local.bucket.region}" }
      catalog = {
        url            = "postgres://needle@${local.catalog}?sslmode=verify-full"
        passwordSecret = { name = "${var.name}-catalog" }
      }
    }
  })
}

output "bucket" {
  description = "Name of the bucket."
  value       = local.bucket.id
}

output "role_name" {
  description = "IAM role of the servers, for further rights such as a bucket for backups."
  value       = aws_iam_role.servers.name
}

output "database_admin_url" {
  description = "Address of the database for its administrator."
  value       = "postgres://${aws_db_instance.catalog.username}@${local.catalog}?sslmode=verify-full"
}

output "database_admin_secret_arn" {
  description = "Secret of Secrets Manager with the password of the administrator."
  value       = one(aws_db_instance.catalog.master_user_secret[*].secret_arn)
}
