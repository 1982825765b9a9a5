# Arguments: GOBIN.
shardkv=("$1/shardkv")
echo sesame >password
echo 'client.password_file = "password"' >shardkv.toml
SHARDKV_PASSWORD=sesame three_nodes shardkv.toml data
