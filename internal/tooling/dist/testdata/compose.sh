. "$0/containers.sh"
docker-compose -f "$deploy/compose.yaml" config --format json >compose.json
mapfile -t nodes < <(jq -r '.services | keys[] | select(. != "backup")' compose.json)

# up N: starts all services, with addresses from 10.0.0.N on.
up() {
  for i in "${!nodes[@]}"; do
    jq -r --arg name "${nodes[i]}" '.services[$name].environment | to_entries[] | "\(.key)=\(.value)"' compose.json >"${nodes[i]}.env"
    start "${nodes[i]}" "10.0.0.$(($1 + i))" "${nodes[i]}"
  done
  for node in "${nodes[@]}"; do
    mapfile -t check < <(jq -r --arg name "$node" '.services[$name].healthcheck.test[2:][]' compose.json)
    await kv "$node" "${check[@]}"
  done
}

up 10
await at_rest node-1 3
kv node-1 set greeting hello
jq -r '.services.backup.environment | to_entries[] | "\(.key)=\(.value)"' compose.json >backup.env
mapfile -t follow < <(jq -r '.services.backup.command[]' compose.json)
start backup 10.0.0.9 backup "${follow[@]}"
await kv backup backup verify "${follow[-1]}"
end backup
for node in "${nodes[@]}"; do end "$node"; done

up 20 # Containers that are created anew get other addresses.
[ "$(kv node-3 get greeting)" = hello ]
stop
