# One image for the member (`quorate`), the operator (`quorate-operator`) and the plugin (`kubectl-quorate`).
#   docker build --load --build-arg REVISION=$(git rev-parse HEAD) -t quorate .
# With --target etcd, an image that is laid out like etcd's.
# Where npm needs a registry, a certificate or a token of its own: --secret id=npmrc,src=$HOME/.npmrc. It is in no layer.
# A file of CAs is a second secret, id=ca, which that configuration names as cafile=/run/secrets/ca.
ARG NODE_IMAGE=docker.io/library/node:26-bookworm-slim

FROM $NODE_IMAGE AS sources
WORKDIR /opt/quorate
COPY package.json package-lock.json .npmrc ./
RUN --mount=type=secret,id=npmrc --mount=type=secret,id=ca NPM_CONFIG_USERCONFIG=/run/secrets/npmrc npm ci --ignore-scripts
COPY tsconfig.json ./
COPY src src
COPY node node

FROM sources AS build
COPY operator operator
ARG REVISION=
RUN QUORATE_REVISION=$REVISION npm run build && rm -r dist/node dist/operator && find dist -name '*.map' -delete && find dist -name '*.d.ts' -delete

FROM $NODE_IMAGE AS assemble
WORKDIR /opt/quorate
COPY package.json package-lock.json .npmrc ./
COPY node/bin node/bin
# The build contains what the programs use of Kubernetes' client, whose package has 60 MB.
RUN --mount=type=secret,id=npmrc --mount=type=secret,id=ca npm pkg delete dependencies.@kubernetes/client-node \
  && NPM_CONFIG_USERCONFIG=/run/secrets/npmrc npm ci --omit=dev --ignore-scripts && rm package-lock.json .npmrc
# What nothing reads at run time: types, maps, the builds for bundlers, sources in C++, other platforms' and libcs' binaries.
# Licenses stay, also those of the libraries in the binaries. Some packages have theirs only in the README.
RUN find node_modules -type f \( -name '*.ts' -o -name '*.cts' -o -name '*.mts' -o -name '*.map' -o -name '*.md' \
    -o -path '*/classic-level/deps/*' \) \
    ! -iname '*licen[cs]e*' ! -iname 'copying*' ! -iname '*notice*' ! -iname readme.md -delete \
  && find node_modules -depth -type d \( -name dist-types -o -name dist-es -o -name dist-browser \
    -o -path '*/dist/browser' -o -path '*/dist/react-native' \) -exec rm -r {} + \
  && rm -rf node_modules/@types \
  && find node_modules -type f -path '*/prebuilds/*' \
    ! -path "*/classic-level/prebuilds/linux-$(node -p process.arch)/*[0-9l].node" -delete \
  && find node_modules -type f -name '*musl.node' -delete && find node_modules -type d -empty -delete
COPY LICENSE ./
RUN chmod 755 node/bin/*.js
COPY --from=build /opt/quorate/dist dist
# Compiled code that every start reads. Node keys it by version, flags and user, so the user of the image makes it, by running
# what the image is for; afterwards it is nobody's to change.
ENV NODE_COMPILE_CACHE=/opt/quorate/cache
# The script is copied, because SELinux denies Podman a bind mount from the build context.
COPY node/tooling/build/warm-cache.sh /
RUN mkdir cache && chown 65532:65532 cache \
  && setpriv --reuid=65532 --regid=65532 --clear-groups --inh-caps=-all \
    sh -s "node node/bin/quorate.js" "node node/bin/quorate.js ctl" </warm-cache.sh \
  && chown -R 0:0 cache && chmod -R a+rX,go-w cache

FROM sources AS standalone
ARG REVISION=
RUN --mount=type=secret,id=npmrc --mount=type=secret,id=ca NPM_CONFIG_USERCONFIG=/run/secrets/npmrc QUORATE_REVISION=$REVISION \
  node node/tooling/build/executable/main.ts /standalone

# The program has its own Node, so that of the base image goes. The links are hard, because installers copy etcdctl out of the image.
FROM $NODE_IMAGE AS etcd-files
RUN rm -rf /usr/local/bin/* /usr/local/include/node /usr/local/lib/node_modules /opt/yarn*
COPY --from=standalone /standalone/quorate /usr/local/bin/
COPY --from=standalone /standalone/LICENSES.txt /usr/share/doc/quorate/
COPY LICENSE /usr/share/doc/quorate/
# Compiled code that every start reads. Node keys it by user and by the path of the program.
ENV NODE_COMPILE_CACHE=/var/cache/quorate
COPY node/tooling/build/warm-cache.sh /
RUN mkdir -p /var/etcd /var/lib/etcd \
  && for name in etcd etcdctl etcdutl; do ln /usr/local/bin/quorate /usr/local/bin/$name; done \
  && sh /warm-cache.sh etcd etcdctl && rm /warm-cache.sh

FROM scratch AS etcd
ARG VERSION=
ARG REVISION=
ARG CREATED=
LABEL org.opencontainers.image.title="Quorate as etcd" \
  org.opencontainers.image.description="Quorate under the names etcd, etcdctl and etcdutl" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}" \
  org.opencontainers.image.created="${CREATED}"
COPY --from=etcd-files / /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin NODE_ENV=production NODE_COMPILE_CACHE=/var/cache/quorate
WORKDIR /var/lib/etcd
USER 0
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

FROM $NODE_IMAGE
# Nothing runs Node's package managers, and scanners would report the flaws of their dependencies.
RUN rm -rf /usr/local/lib/node_modules /opt/yarn* \
  && for name in npm npx corepack yarn yarnpkg; do rm -f /usr/local/bin/$name; done
ARG VERSION=
ARG REVISION=
ARG CREATED=
LABEL org.opencontainers.image.title="Quorate" \
  org.opencontainers.image.description="A strongly consistent, replicated key-value store that speaks the etcd v3 protocol, and its operator" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}" \
  org.opencontainers.image.created="${CREATED}"
COPY --from=assemble /opt/quorate /opt/quorate
RUN test -z "$VERSION" || test "$VERSION" = "$(node -p 'require("/opt/quorate/package.json").version')" \
  && for name in $(node -p 'Object.keys(require("/opt/quorate/package.json").bin).join(" ")'); do \
    ln -s /opt/quorate/node/bin/$(echo $name | tr _ -).js /usr/local/bin/$name; done \
  && install -d -o 65532 -g 0 -m 0770 /var/lib/quorate
ENV NODE_ENV=production NODE_COMPILE_CACHE=/opt/quorate/cache
# OpenShift runs the image as another user, of the group 0.
WORKDIR /var/lib/quorate
USER 65532:65532
EXPOSE 2379 2380 2381
ENTRYPOINT ["quorate"]
CMD ["--data-dir=/var/lib/quorate", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://127.0.0.1:2379"]
