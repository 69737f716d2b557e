# A variant of the image under test, for tests of upgrades: with another version and other peer protocols.
# The compiled files are edited, because the product has no setting for this.
ARG BASE
FROM $BASE
ARG VERSION
ARG PROTOCOL_MIN
ARG PROTOCOL_MAX
USER 0:0
RUN cd /opt/quorate/dist \
  && find . -name '*.js' -exec sed -i "s/QUORATE_VERSION = \"[^\"]*\"/QUORATE_VERSION = \"$VERSION\"/; \
    s/PROTOCOL_MIN = [0-9]*/PROTOCOL_MIN = $PROTOCOL_MIN/; s/PROTOCOL_MAX = [0-9]*/PROTOCOL_MAX = $PROTOCOL_MAX/" {} + \
  && grep -rq "QUORATE_VERSION = \"$VERSION\"" bin && grep -rq "PROTOCOL_MIN = $PROTOCOL_MIN;" bin \
  && grep -rq "PROTOCOL_MAX = $PROTOCOL_MAX;" bin
USER 65532:65532
