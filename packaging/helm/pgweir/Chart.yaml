apiVersion: v2
name: pgweir
description: Connection pooler and load balancer for PostgreSQL
type: application
version: 0.4.0
kubeVersion: ">=1.21.0-0"
