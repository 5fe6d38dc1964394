apiVersion: v2
name: holdfast
description: One region of Holdfast, a self-hosted secrets manager with the API of AWS Secrets Manager
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
