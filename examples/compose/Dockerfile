# The image of fastify-seata. Build it in the project's folder: `docker build -f examples/compose/Dockerfile -t fastify-seata .`

FROM node:24 AS build
WORKDIR /src
COPY . .
RUN npm ci --ignore-scripts && npm pack && tar -xzf fastify-seata-*.tgz

# The packed package, with the versions of the dependencies that it was tested with.
FROM node:24-alpine
WORKDIR /app
COPY --from=build /src/package/ /src/package-lock.json ./
RUN npm ci --omit=dev --ignore-scripts --cache .npm && rm -r .npm \
  && chmod +x dist/plugin/cli.js && mkdir bin && ln -s ../dist/plugin/cli.js bin/fastify-seata \
  && mkdir -m 1777 data
# For `--kv etcd:DIR`.
COPY --from=gcr.io/etcd-development/etcd:v3.5.37 /usr/local/bin/etcd bin/
ENV PATH=/app/bin:$PATH SEATA_HOST=0.0.0.0
# A number, because Kubernetes cannot tell from a name that it is not root.
USER 1000:1000
EXPOSE 8091 7091
ENTRYPOINT ["fastify-seata"]
CMD ["start"]
