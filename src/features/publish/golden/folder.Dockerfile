# Made by castle publish --dockerfile for use with buildah or Docker; castle publish needs neither.
#   docker build --build-arg RELEASE=SITE-$(git rev-parse --short=12 HEAD) \
#     --build-arg COMMITTED=$(TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd) .
ARG BUILDER=docker.io/library/busybox:1.36.1
ARG BASE=docker.io/library/nginx@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

# Stage 1: build the pages and the nginx configuration.
FROM ${BUILDER} AS builder
USER 0
ENV TZ=UTC LC_ALL=C LANG=C CI=true GOPROXY=off HUGO_SECURITY_HTTP_URLS=none
WORKDIR /src
COPY . .
ARG COMMITTED
RUN mkdir -p /site/srv/site && cp -R './.' /site/srv/site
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
ARG RELEASE
RUN mkdir -p /site/etc/nginx/castle && printf '%s\n' \
      'add_header Castle-Release "@RELEASE@" always;' \
      '# A file'\''s time is made from its content: it says nothing about when. The ETag that comes from it stays.' \
      'add_header Last-Modified "";' \
      'add_header Access-Control-Allow-Origin $castle_origins always;' \
      'add_header X-Content-Type-Options "nosniff" always;' \
      'add_header X-Frame-Options "SAMEORIGIN" always;' \
      'add_header Referrer-Policy "strict-origin-when-cross-origin" always;' \
    | sed "s/@RELEASE@/${RELEASE:?docker build --build-arg RELEASE=TAG}/" > /site/etc/nginx/castle/headers.conf
RUN mkdir -p /site/etc/nginx/conf.d && printf '%s\n' \
      '# How often an asset was asked for again, and the next count; empty: that is enough.' \
      'map $arg_again $castle_again {' \
      '  default "";' \
      '  "" 1; 1 2; 2 3; 3 4; 4 5; 5 6; 6 7; 7 8; 8 9; 9 10; 10 11; 11 12;' \
      '}' \
      '# As it was sent, still encoded: a decoded one could hold line ends. Without the slashes before it, which browsers take in' \
      '# both directions: what begins with two of them is another host'\''s address.' \
      'map $request_uri $castle_path {' \
      '  "~^[/\x5c]*(?<path>[^?]*)" $path;' \
      '}' \
      '# Scripts of other sites may read .well-known, as Matrix, WebFinger and Nostr require.' \
      'map $uri $castle_origins { "~^/[.]well-known/" "*"; }' \
      '# The first folders of the path: up to one, two and three.' \
      'map $uri $castle_folder1 { "~^((?:/[^/]+){1,1})/" $1; }' \
      'map $uri $castle_folder2 { "~^((?:/[^/]+){1,2})/" $1; }' \
      'map $uri $castle_folder3 { "~^((?:/[^/]+){1,3})/" $1; }' \
      '' \
      'server {' \
      '  listen 8080;' \
      '  server_name _;' \
      '  root /srv/site;' \
      '  index index.html;' \
      '  charset utf-8;' \
      '  server_tokens off;' \
      '  sendfile on;' \
      '  gzip_static on;' \
      '  gzip_vary on;' \
      '  # The port inside is not the port outside: redirects name the path only.' \
      '  absolute_redirect off;' \
      '  error_page 404 @missing;' \
      '' \
      '  # A cluster that knows the site'\''s other pods says so here: peers.conf sets $castle_peers (HOST:PORT) and a resolver.' \
      '  set $castle_peers "";' \
      '  include /etc/nginx/peers/*.conf;' \
      '' \
      '  # Pages: asked for again each time, answered 304 while their content is the same.' \
      '  location / {' \
      '    include /etc/nginx/castle/headers.conf;' \
      '    add_header Cache-Control "no-cache" always;' \
      '    if (-f $request_filename/index.html) { break; }' \
      '    try_files $uri $uri.html =404;' \
      '  }' \
      '' \
      '  # Names that carry a hash of their content never change what they mean.' \
      '  location ~* "[._-](?![0-9]+[.])[0-9a-f]{16,128}[.](?:avif|css|eot|gif|ico|jpe?g|js|json|map|mjs|mp3|mp4|ogg|otf|pdf|png|svg|ttf|wasm|webm|webmanifest|webp|woff2?)$" {' \
      '    include /etc/nginx/castle/headers.conf;' \
      '    add_header Cache-Control "public, max-age=31536000, immutable";' \
      '    try_files $uri @another-release;' \
      '  }' \
      '' \
      '  # What pages are made of.' \
      '  location ~* "[.](?:avif|css|eot|gif|ico|jpe?g|js|json|map|mjs|mp3|mp4|ogg|otf|pdf|png|svg|ttf|wasm|webm|webmanifest|webp|woff2?)$" {' \
      '    include /etc/nginx/castle/headers.conf;' \
      '    add_header Cache-Control "no-cache" always;' \
      '    if (-f $request_filename/index.html) { break; }' \
      '    try_files $uri $uri.html @another-release;' \
      '  }' \
      '' \
      '  # While an old and a new release run side by side, a page of one may ask the other for its assets.' \
      '  location @another-release {' \
      '    # Asked by a neighbour: nobody asks on. Nobody knows the neighbours: the browser asks again, the balancer chooses again.' \
      '    set $castle_elsewhere "$castle_peers$castle_again";' \
      '    if ($http_castle_asked) {' \
      '      set $castle_elsewhere "";' \
      '    }' \
      '    if ($castle_elsewhere = "") {' \
      '      include /etc/nginx/castle/headers.conf;' \
      '      add_header Cache-Control "no-store" always;' \
      '      return 404;' \
      '    }' \
      '    if ($castle_peers = "") {' \
      '      include /etc/nginx/castle/headers.conf;' \
      '      add_header Cache-Control "no-store" always;' \
      '      return 307 /$castle_path?again=$castle_again;' \
      '    }' \
      '    # The neighbour'\''s own headers say whose file it is and how long it lives.' \
      '    proxy_pass http://$castle_peers$request_uri;' \
      '    proxy_set_header Host $host;' \
      '    proxy_set_header Castle-Asked 1;' \
      '    proxy_pass_request_body off;' \
      '    proxy_connect_timeout 300ms;' \
      '    proxy_read_timeout 2s;' \
      '    # One after the other until one has it.' \
      '    proxy_next_upstream error timeout http_404 http_502 http_503 http_504;' \
      '    proxy_next_upstream_timeout 5s;' \
      '    proxy_intercept_errors on;' \
      '  }' \
      '' \
      '  # The nearest 404 page, such as that of a language.' \
      '  location @missing {' \
      '    include /etc/nginx/castle/headers.conf;' \
      '    add_header Cache-Control "no-cache" always;' \
      '    try_files $castle_folder3/404.html $castle_folder2/404.html $castle_folder1/404.html /404.html =404;' \
      '  }' \
      '' \
      '  location = /404.html {' \
      '    include /etc/nginx/castle/headers.conf;' \
      '    add_header Cache-Control "no-cache" always;' \
      '    internal;' \
      '  }' \
      '' \
      '  # Answers which release this is.' \
      '  location = /healthz {' \
      '    access_log off;' \
      '    default_type text/plain;' \
      '    include /etc/nginx/castle/headers.conf;' \
      '    add_header Cache-Control "no-store" always;' \
      '    return 200 "@RELEASE@\n";' \
      '  }' \
      '}' \
    | sed "s/@RELEASE@/${RELEASE:?docker build --build-arg RELEASE=TAG}/" > /site/etc/nginx/conf.d/default.conf
RUN mkdir -p /site/etc/nginx && printf '%s\n' \
      'worker_processes 2;' \
      'pid /tmp/nginx.pid;' \
      'error_log stderr warn;' \
      '' \
      'events {' \
      '  worker_connections 1024;' \
      '}' \
      '' \
      'http {' \
      '  types_hash_max_size 4096;' \
      '  types_hash_bucket_size 128;' \
      '  types {' \
      '    application/atom+xml atom;' \
      '    application/dash+xml mpd;' \
      '    application/epub+zip epub;' \
      '    application/geo+json geojson;' \
      '    application/gpx+xml gpx;' \
      '    application/gzip gz tgz;' \
      '    application/java-archive jar;' \
      '    application/json json map;' \
      '    application/ld+json jsonld;' \
      '    application/manifest+json webmanifest;' \
      '    application/msword doc;' \
      '    application/pdf pdf;' \
      '    application/postscript ps eps ai;' \
      '    application/rdf+xml rdf;' \
      '    application/rss+xml rss;' \
      '    application/rtf rtf;' \
      '    application/toml toml;' \
      '    application/vnd.android.package-archive apk;' \
      '    application/vnd.apple.mpegurl m3u8;' \
      '    application/vnd.google-earth.kml+xml kml;' \
      '    application/vnd.google-earth.kmz kmz;' \
      '    application/vnd.ms-excel xls;' \
      '    application/vnd.ms-fontobject eot;' \
      '    application/vnd.ms-powerpoint ppt;' \
      '    application/vnd.oasis.opendocument.presentation odp;' \
      '    application/vnd.oasis.opendocument.spreadsheet ods;' \
      '    application/vnd.oasis.opendocument.text odt;' \
      '    application/vnd.openxmlformats-officedocument.presentationml.presentation pptx;' \
      '    application/vnd.openxmlformats-officedocument.spreadsheetml.sheet xlsx;' \
      '    application/vnd.openxmlformats-officedocument.wordprocessingml.document docx;' \
      '    application/wasm wasm;' \
      '    application/x-subrip srt;' \
      '    application/x-tar tar;' \
      '    application/x-x509-ca-cert crt der pem;' \
      '    application/x-xpinstall xpi;' \
      '    application/xhtml+xml xhtml;' \
      '    application/yaml yaml yml;' \
      '    application/zip zip;' \
      '    audio/aac aac;' \
      '    audio/flac flac;' \
      '    audio/midi mid midi;' \
      '    audio/mp4 m4a m4b;' \
      '    audio/mpeg mp3;' \
      '    audio/ogg oga ogg opus;' \
      '    audio/wav wav;' \
      '    audio/webm weba;' \
      '    font/collection ttc;' \
      '    font/otf otf;' \
      '    font/ttf ttf;' \
      '    font/woff woff;' \
      '    font/woff2 woff2;' \
      '    image/apng apng;' \
      '    image/avif avif;' \
      '    image/bmp bmp;' \
      '    image/gif gif;' \
      '    image/heic heic;' \
      '    image/heif heif;' \
      '    image/jpeg jpg jpeg jpe jfif;' \
      '    image/jxl jxl;' \
      '    image/png png;' \
      '    image/svg+xml svg svgz;' \
      '    image/tiff tif tiff;' \
      '    image/webp webp;' \
      '    image/x-icon ico;' \
      '    model/gltf+json gltf;' \
      '    model/gltf-binary glb;' \
      '    text/calendar ics;' \
      '    text/css css;' \
      '    text/csv csv;' \
      '    text/html html htm shtml;' \
      '    text/javascript js cjs jsm mjs;' \
      '    text/markdown md markdown;' \
      '    text/plain txt asc;' \
      '    text/tab-separated-values tsv;' \
      '    text/vcard vcf;' \
      '    text/vtt vtt;' \
      '    text/xml xml opml xsd xsl xslt;' \
      '    video/3gpp 3gp;' \
      '    video/mp2t ts;' \
      '    video/mp4 mp4 m4v;' \
      '    video/mpeg mpeg mpg;' \
      '    video/ogg ogv;' \
      '    video/quicktime mov;' \
      '    video/webm webm;' \
      '    video/x-matroska mkv;' \
      '    video/x-msvideo avi;' \
      '  }' \
      '  charset_types application/rss+xml text/calendar text/css text/csv text/javascript text/markdown text/plain text/tab-separated-values text/vcard text/vtt text/xml;' \
      '  default_type application/octet-stream;' \
      '' \
      '  # All scratch files in the one place that can be written to.' \
      '  client_body_temp_path /tmp/body;' \
      '  fastcgi_temp_path /tmp/fastcgi;' \
      '  proxy_temp_path /tmp/proxy;' \
      '  scgi_temp_path /tmp/scgi;' \
      '  uwsgi_temp_path /tmp/uwsgi;' \
      '' \
      '  access_log /dev/stdout combined;' \
      '' \
      '  include /etc/nginx/conf.d/*.conf;' \
      '}' \
    | sed "s/@RELEASE@/${RELEASE:?docker build --build-arg RELEASE=TAG}/" > /site/etc/nginx/nginx.conf
RUN mkdir -p /site/etc/nginx/peers && printf '%s\n' \
      'listen 80;' \
    | sed "s/@RELEASE@/${RELEASE:?docker build --build-arg RELEASE=TAG}/" > /site/etc/nginx/peers/peers.conf

# Stage 2: the server and the pages, without compiler and source.
FROM --platform=linux/amd64 ${BASE}
COPY --from=builder /site/ /
EXPOSE 8080 80
