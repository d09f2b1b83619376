apiVersion: v2
name: fastify-seata
description: A Seata-compatible transaction coordinator
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.27.0-0"
