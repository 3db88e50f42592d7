# A module for the bucket, the database and the IAM role of a cluster on EKS. See docs/aws.md.
terraform {
  required_version = ">= 1.6"

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.0"
    }
  }
}
