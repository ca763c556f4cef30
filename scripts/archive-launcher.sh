#!/bin/sh
# bin/castle of the archive: runs castle with the Node.js beside it, also through links, and whatever the PATH is.
self=$0
while :; do
  case $self in */*) ;; *) self=./$self ;; esac
  [ -L "$self" ] || break
  target=$(command -p readlink -- "$self") || exit
  case $target in /*) self=$target ;; *) self=${self%/*}/$target ;; esac
done
libexec=$(CDPATH='' cd -P -- "${self%/*}/../libexec" && pwd) || exit
exec "$libexec/node/node" "$libexec/castle/bin/castle.js" "$@"
