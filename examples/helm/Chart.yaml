apiVersion: v2
name: fastify-seata
description: A Seata-compatible transaction coordinator
version: 3.0.0
appVersion: 3.0.0
kubeVersion: ">=1.27.0-0"
