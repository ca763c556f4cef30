# Made by castle publish --dockerfile for use with buildah or Docker; castle publish needs neither.
#   docker build --build-arg RELEASE=SITE-$(git rev-parse --short=12 HEAD) \
#     --build-arg COMMITTED=$(TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd) .
ARG BUILDER=docker.io/library/node:20.19.5-bookworm
ARG BASE=docker.io/library/nginx@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

# Stage 1: build the pages and the nginx configuration.
FROM ${BUILDER} AS builder
USER 0
ENV TZ=UTC LC_ALL=C LANG=C CI=true GOPROXY=off HUGO_SECURITY_HTTP_URLS=none
WORKDIR /src
COPY . .
ARG COMMITTED
RUN SOURCE_DATE_EPOCH=$(date -d "$COMMITTED" +%s) 'npm' 'run' 'it'\''s built' && mkdir -p /site/srv/site && cp -R 'dist/.' /site/srv/site
# Remove settings for other hosts, hidden files and desktop metadata.
RUN cd /site/srv/site && rm -f _headers _redirects && find . -mindepth 1 \( -name '.*' ! -name .well-known -o -iname __macosx -o -iname desktop.ini -o -iname ehthumbs.db -o -iname thumbs.db \) \
      -prune -exec rm -rf {} +
RUN chmod -R u=rwX,go=rX /site
# Derive modification times from the content: nginx computes its ETag from time and size, and an edit may keep the size.
RUN cd /site/srv/site && find . -type f | while read -r file; do \
      hash=$(sha256sum "$file" | cut -c 1-8) && \
      touch -d "@$((1000000000 + 0x$hash % 536870912))" "$file" || exit 1; \
    done
# Compressed once here instead of at every request.
RUN cd /site/srv/site && find . -type f -size +1023c \( -iname '*.css' -o -iname '*.csv' -o -iname '*.htm' -o -iname '*.html' -o -iname '*.js' -o -iname '*.json' -o -iname '*.map' -o -iname '*.md' -o -iname '*.mjs' -o -iname '*.rss' -o -iname '*.svg' -o -iname '*.ttf' -o -iname '*.txt' -o -iname '*.wasm' -o -iname '*.webmanifest' -o -iname '*.xml' -o -iname '*.xsl' \) | \
    while read -r file; do \
      [ -e "$file.gz" ] || { gzip -9nc "$file" > "$file.gz" && touch -r "$file" "$file.gz"; } || exit 1; \
    done
# Stage 2: the server and the pages, without compiler and source.
FROM --platform=linux/amd64 ${BASE}
COPY --from=builder /site/ /
EXPOSE 8080 80
