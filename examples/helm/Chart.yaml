apiVersion: v2
name: fastify-seata
description: A Seata-compatible transaction coordinator
version: 1.0.0-rc.1
appVersion: 1.0.0-rc.1
kubeVersion: ">=1.27.0-0"
