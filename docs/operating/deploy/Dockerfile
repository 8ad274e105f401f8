# Put the package from `npm pack` beside this file, then: docker build -t fenbu .
FROM node:22-slim
COPY fenbu-*.tgz /tmp/
RUN npm install --global --ignore-scripts /tmp/fenbu-*.tgz && install -d -m 700 -o node -g node /var/lib/fenbu
USER node

# Variables override a --config file, so only the settings that the image depends on are here.
ENV FENBU_SERVER_HOST=0.0.0.0 \
    FENBU_SERVER_DATA=/var/lib/fenbu \
    FENBU_SERVER_MONITORING=9430 \
    FENBU_SERVER_MONITORING_HOST=0.0.0.0
VOLUME /var/lib/fenbu
EXPOSE 7430 9430

HEALTHCHECK --interval=10s --start-period=60s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9430/readyz').then((reply) => process.exit(reply.ok ? 0 : 1))"]
ENTRYPOINT ["fenbu", "server"]
