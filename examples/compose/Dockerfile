# The image of fastify-seata. Build it in the project's folder: `docker build -f examples/compose/Dockerfile -t fastify-seata .`
# Only nodes with `--kv etcd:DIR` need etcd. `--target without-etcd` leaves it out, and ETCD_IMAGE can name a mirror.
ARG ETCD_IMAGE=gcr.io/etcd-development/etcd:v3.6.18

FROM node:26 AS build
WORKDIR /src
COPY . .
RUN npm ci --ignore-scripts && npm pack && tar -xzf fastify-seata-*.tgz && rm -r node_modules

# The packed package, with the versions of the dependencies that it was tested with.
FROM node:26-alpine AS without-etcd
# Deployments of Seata's image check its health with these programs, and may mount their settings below /root.
# BusyBox's own wget and nc try only one address of localhost, which may be ::1.
RUN apk add --no-cache bash curl wget netcat-openbsd && chmod 711 /root
WORKDIR /app
COPY --from=build /src/package/ /src/package-lock.json /src/examples/compose/entrypoint.sh ./
RUN npm ci --omit=dev --ignore-scripts --cache .npm && rm -r .npm \
  && chmod 755 entrypoint.sh dist/plugin/cli.js && mkdir bin && ln -s ../dist/plugin/cli.js bin/fastify-seata \
  && mkdir -m 1777 data
VOLUME /app/data
# A server keeps the key for its commands in XDG_STATE_HOME. Every user can write to /dev/shm, also with a read-only root.
ENV PATH=/app/bin:$PATH SEATA_HOST=0.0.0.0 XDG_STATE_HOME=/dev/shm
# A number, because Kubernetes cannot tell from a name that it is not root.
USER 1000:1000
EXPOSE 8091 7091
ENTRYPOINT ["/app/entrypoint.sh"]
CMD ["start"]

FROM $ETCD_IMAGE AS etcd

FROM without-etcd
COPY --from=etcd /usr/local/bin/etcd /usr/local/bin/etcdctl bin/
