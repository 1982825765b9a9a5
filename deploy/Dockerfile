# make dist && docker buildx build --load -f deploy/Dockerfile -t shardkv .
# It needs BuildKit, which sets TARGETARCH.
FROM scratch
ARG TARGETARCH
# The public authorities, for S3 and rediss://.
COPY --from=alpine:3 /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY dist/shardkv-linux-${TARGETARCH} /usr/bin/shardkv
COPY deploy/container/shardkv.toml /etc/shardkv/shardkv.toml
# Without a shell, copying is the way to make a folder that the user owns.
COPY --chown=65532:65532 deploy/container/empty /data
COPY --chown=65532:65532 deploy/container/empty /tmp
USER 65532:65532
VOLUME /data
EXPOSE 7379 7380 7381 7381/udp 7382 26379
ENTRYPOINT ["/usr/bin/shardkv"]
CMD ["serve", "--config", "/etc/shardkv/shardkv.toml"]
