variable "name" {
  description = "Name of the installation, such as needle-staging. All resources begin with it."
  type        = string

  validation {
    condition     = can(regex("^[a-z](-?[a-z0-9])+$", var.name)) && length(var.name) <= 36
    error_message = "Use 2 to 36 lower-case letters, digits and single hyphens, a letter first."
  }
}

variable "vpc_id" {
  description = "VPC of the database."
  type        = string
}

variable "subnet_ids" {
  description = "Private subnets of the database, in at least two zones."
  type        = list(string)

  validation {
    condition     = length(var.subnet_ids) >= 2
    error_message = "RDS needs subnets in at least two zones."
  }
}

variable "client_security_group_ids" {
  description = "Security groups of the nodes or pods that may connect to the database."
  type        = list(string)
}

variable "oidc_provider_arn" {
  description = "ARN of the IAM OIDC provider of the EKS cluster."
  type        = string

  validation {
    condition     = can(regex("^arn:.+:oidc-provider/.+", var.oidc_provider_arn))
    error_message = "Pass the ARN of the provider, not the URL of the issuer."
  }
}

variable "namespace" {
  description = "Kubernetes namespace of the Helm release."
  type        = string
}

variable "database" {
  description = "Version and size of PostgreSQL. It holds the catalog, and no records."
  type = object({
    major_version  = optional(string, "17")
    instance_class = optional(string, "db.m7g.large")
    multi_az       = optional(bool, true)
    backup_days    = optional(number, 7)
  })
  default = {}
}

variable "deletion_protection" {
  description = "If false, a destroy deletes the database without a snapshot, and all records."
  type        = bool
  default     = true
}

variable "tags" {
  description = "Tags of all resources."
  type        = map(string)
  default     = {}
}
