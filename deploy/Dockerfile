# In the root of a clone: docker build -f deploy/Dockerfile -t varve:0.6.0 .

FROM node:26-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
# This installs the locked versions. `npm ci` would also demand the builds for all other platforms.
RUN npm install --no-save --ignore-scripts --no-audit --no-fund
COPY tsconfig.json ./
COPY .ci .ci
COPY proto proto
COPY src src
RUN node .ci/build.mjs
# Backups need this optional peer for the role of a pod.
RUN P=@aws-sdk/credential-provider-node \
  && npm pkg delete devDependencies.$P peerDependencies.$P && npm pkg set "dependencies.$P=*"
RUN npm prune --omit=dev --no-save --ignore-scripts --no-audit --no-fund

FROM node:26-slim
COPY --from=build /src/node_modules /opt/varve/node_modules
COPY --from=build /src/dist /opt/varve/dist
COPY proto /opt/varve/proto
COPY package.json LICENSE /opt/varve/
RUN ln -s /opt/varve/dist/cli/main.js /usr/local/bin/varve \
  && install -d -o 10001 -g 10001 -m 700 /var/lib/varve
# A number, so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
VOLUME /var/lib/varve
# Kafka clients, other nodes, gRPC clients, health and metrics.
EXPOSE 9092 9093 9095 9644
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9644/readyz/replicas?unless-waiting').then((r) => process.exit(r.ok ? 0 : 1))"]
ENTRYPOINT ["varve"]
# A folder inside the volume, whose root may belong to another user.
CMD ["start", "--data-dir", "/var/lib/varve/data"]
