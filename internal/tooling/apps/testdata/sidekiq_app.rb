# Usage: sidekiq -r ./sidekiq_app.rb, or ruby sidekiq_app.rb produce|scenario
require "sidekiq"
require "sidekiq/api"

$stdout.sync = true
SIDEKIQ_6 = Sidekiq::VERSION.start_with?("6.")
# Sidekiq 6 calls its client library in deprecated ways, whatever the server.
Redis.silence_deprecations = true if SIDEKIQ_6
CLIENT_ERROR = SIDEKIQ_6 ? Redis::BaseError : RedisClient::Error
Sidekiq.configure_server do |config|
  config.on(:startup) { print "ready\n" }
  config.error_handlers << ->(e, *) { print "error #{e.inspect}\n" }
end
if ENV["SENTINELS"] # The host in REDIS_URL is then the master's name.
  sentinels = ENV["SENTINELS"].split(",").map { |addr| addr.split(":") }.map { |host, port| { host:, port: port.to_i } }
  Sidekiq.configure_server { |config| config.redis = { url: ENV["REDIS_URL"], sentinels: } }
  Sidekiq.configure_client { |config| config.redis = { url: ENV["REDIS_URL"], sentinels: } }
end

class Record
  include Sidekiq::Worker

  def perform(job) = print("ran #{job}\n")
end

class Collect
  include Sidekiq::Worker

  def perform(value) = Sidekiq.redis { |redis| redis.rpush("collected", value) }
end

class Broken
  include Sidekiq::Worker
  sidekiq_options retry: 1
  sidekiq_retry_in { 3600 }

  def perform = raise("broken on purpose")
end

def produce
  print "ready\n"
  $stdin.each_line(chomp: true) do |job|
    Record.perform_async(job)
    print "queued #{job}\n"
  rescue CLIENT_ERROR => e
    print "error #{e.inspect}\n"
    print "failed #{job}\n"
  end
end

def await(what)
  deadline = Time.now + 60
  until yield
    abort "not within a minute: #{what}" if Time.now > deadline
    sleep 0.1
  end
end

def scenario
  Collect.perform_async(1)
  Collect.perform_in(0.5, 2)
  Collect.perform_bulk((3..50).map { |i| [i] })
  # A scheduled job is a member of a sorted set, however large it is.
  cancelled = Collect.perform_in(3600, "x" * 100_000)
  Sidekiq::ScheduledSet.new.find_job(cancelled).delete

  broken = Broken.perform_async
  await("a failed job awaits its retry") { Sidekiq::RetrySet.new.find_job(broken) }
  Sidekiq::RetrySet.new.find_job(broken).add_to_queue
  await("a job without retries is dead") { Sidekiq::DeadSet.new.find_job(broken) }

  await("each job runs once") { Sidekiq.redis { |r| r.lrange("collected", 0, -1) }.map(&:to_i).sort == [*1..50] }
  await("the worker is listed") { Sidekiq::ProcessSet.new.map { |process| process.queues } == [["default"]] }
  await("the statistics agree") do
    stats = Sidekiq::Stats.new
    [stats.processed, stats.failed, stats.enqueued, stats.scheduled_size] == [52, 2, 0, 0]
  end
end

send(ARGV.fetch(0)) unless Sidekiq.server?
