# Usage: sh unstable.sh PROGRAM [ARGUMENT...]
# Runs a program that install.sh has unpacked from Debian unstable. Only it sees those files as /usr.
root=$SHARDKV_APPS/unstable
export PHPRC="$root/php.ini" PHP_INI_SCAN_DIR='' PATH=/usr/bin
exec unshare --mount sh -c 'mount --bind "$0/usr" /usr && exec "$@"' "$root" "$@"
