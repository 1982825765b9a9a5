# Arguments: the image's root, its user, then its entry point and command.
shardkv=(chroot --userspec="$2" "$1" "$3")
grep -q "BEGIN CERTIFICATE" "$1/etc/ssl/certs/ca-certificates.crt"
ip address add 10.0.0.2/32 dev lo # a container has one private address

"${shardkv[@]}" "${@:4}" 2>node.log &
serves
stop
[ "$(stat -c %u "$1/data/shardkv")" -gt 0 ]

"${shardkv[@]}" dev >dev.log 2>&1 &
serves
stop
