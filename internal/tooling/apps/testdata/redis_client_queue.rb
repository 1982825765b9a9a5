# Usage: ruby redis_client_queue.rb produce|work
$LOAD_PATH.unshift(*Dir["#{ENV.fetch("SHARDKV_APPS")}/debian/**/redis-client-*/lib"])
require "redis-client"

$stdout.sync = true

def produce(client)
  $stdin.each_line(chomp: true) do |job|
    client.call("LPUSH", "redis-client", job)
    puts "queued #{job}"
  rescue RedisClient::Error => e
    puts "error #{e.inspect}"
    puts "failed #{job}"
  end
end

def work(client)
  loop do
    _, job = client.blocking_call(2, "BRPOP", "redis-client", 1)
    puts "ran #{job}" if job
  rescue RedisClient::Error => e
    puts "error #{e.inspect}"
  end
end

sentinels = ENV.fetch("SENTINELS").split(",").map { |addr| "redis://#{addr}" }
client = RedisClient.sentinel(name: "mymaster", sentinels:).new_client
client.call("PING")
puts "ready"
send(ARGV.fetch(0), client)
