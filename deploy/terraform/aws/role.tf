locals {
  issuer = split(":oidc-provider/", var.oidc_provider_arn)[1]
}

# Only the servers may assume it ("Assign IAM roles to Kubernetes service accounts", EKS User Guide).
resource "aws_iam_role" "servers" {
  name = var.name
  tags = var.tags

  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRoleWithWebIdentity"
      Principal = { Federated = var.oidc_provider_arn }
      Condition = {
        StringEquals = {
          "${local.issuer}:aud" = "sts.amazonaws.com"
          "${local.issuer}:sub" = "system:serviceaccount:${var.namespace}:${var.name}"
        }
      }
    }]
  })
}

resource "aws_iam_role_policy" "records" {
  name = "records"
  role = aws_iam_role.servers.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      # For the whole bucket: without this right, a missing object gives 403 in the place of 404
      # ("GetObject" in the API reference of S3).
      {
        Effect   = "Allow"
        Action   = ["s3:ListBucket"]
        Resource = aws_s3_bucket.records.arn
      },
      {
        Effect   = "Allow"
        Action   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"]
        Resource = "${aws_s3_bucket.records.arn}/${local.prefix}/*"
      },
    ]
  })
}
