# The image of ddb. `make image` prepares its context from the release archive.
FROM scratch
LABEL org.opencontainers.image.title="ddb" \
      org.opencontainers.image.description="A replicated SQL database for shell scripts and CI"
# Empty /tmp, /etc/ddb and /var/lib/ddb. Group 0 may write too, for platforms that assign a random user.
COPY --chown=65532:0 writable/ /
COPY share/licenses/ /usr/local/share/licenses/
COPY bin/ddb /usr/local/bin/ddb
ENV PATH=/usr/local/bin HOME=/tmp DDB_DATA_DIR=/var/lib/ddb DDB_LISTEN=0.0.0.0:8080
# A single node creates its cluster key in an empty volume.
ENV DDB_KEY_DIR=/var/lib/ddb
# ddb finds config.json, cluster.key and cluster.crt if they are mounted here.
WORKDIR /etc/ddb
USER 65532:65532
VOLUME /var/lib/ddb
EXPOSE 8080
# The local socket needs neither TLS nor a login.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD ["ddb", "--local", "wait", "--for", "ready", "--timeout", "3s"]
ENTRYPOINT ["ddb"]
CMD ["serve"]
