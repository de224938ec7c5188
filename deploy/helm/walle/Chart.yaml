apiVersion: v2
name: walle
description: A replicated write-ahead log with leader election, for PostgreSQL clients
type: application
version: 0.12.0-dev
kubeVersion: ">=1.27.0-0"
