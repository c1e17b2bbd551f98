# Expects the package next to this file. In a clone: npm pack --pack-destination deploy && docker build -t isthmus deploy
ARG BASE=node:26-slim
FROM $BASE
COPY isthmus-*.tgz /tmp/isthmus.tgz
RUN npm install -g /tmp/isthmus.tgz
# The folder of isthmus.yaml.
WORKDIR /etc/isthmus
USER 1000
ENTRYPOINT ["isthmus"]
CMD ["run", "--log", "json"]
