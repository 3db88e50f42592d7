# What a user has before the module: a network, and an EKS cluster with its nodes and its provider.
provider "aws" {
  region            = "us-east-1"
  access_key        = "test"
  secret_key        = "test"
  s3_use_path_style = true
}

resource "aws_vpc" "main" {
  cidr_block = "10.0.0.0/16"
}

resource "aws_subnet" "private" {
  count             = 2
  vpc_id            = aws_vpc.main.id
  cidr_block        = "10.0.${count.index}.0/24"
  availability_zone = ["us-east-1a", "us-east-1b"][count.index]
}

resource "aws_security_group" "nodes" {
  vpc_id = aws_vpc.main.id
}

module "needle" {
  source = "./needle"

  name                      = "needle-staging"
  namespace                 = "logs"
  vpc_id                    = aws_vpc.main.id
  subnet_ids                = aws_subnet.private[*].id
  client_security_group_ids = [aws_security_group.nodes.id]
  oidc_provider_arn         = "arn:aws:iam::123456789012:oidc-provider/eks.example/id/1"
}

output "all" {
  value = merge(module.needle, { nodes = aws_security_group.nodes.id })
}
