# Tests Sidekiq with its default settings: sidekiqjobs.rb defaults HOST PORT sharded|whole STEP...
# Sidekiq itself loads this file too.
#
# Each step prints one line, "ok STEP" or "FAIL STEP: reason".

require "io/wait"
require "tempfile"
require "sidekiq"
require "sidekiq/api"

if $PROGRAM_NAME == __FILE__
  $stdout.sync = true
  _, HOST, PORT, KIND, *STEPS = ARGV
  ENV["REDIS_URL"] = "redis://#{HOST}:#{PORT}" # where Sidekiq looks by default
end

Redis.silence_deprecations = true
Sidekiq.options[:poll_interval_average] = 0.2 # every 0.2 seconds, look for delayed jobs and retries that are due

# Retries are due after one second, without the random delay that Sidekiq adds.
class Sidekiq::JobRetry
  def rand(*) = 0
end

# A worker survives every error, so it reports the error replies that one Redis would not have sent.
Sidekiq.error_handlers << lambda do |error, _|
  next unless ENV["JOBS_ERRORS"] && error.is_a?(Redis::CommandError) && !error.message.start_with?("LOADING")

  File.write(ENV["JOBS_ERRORS"], error.message, mode: "a")
end

def push(list, value) = Sidekiq.redis { |r| r.rpush(list, value) }

class Double
  include Sidekiq::Job

  def perform(number) = push("results", number * 2)
end

class Late
  include Sidekiq::Job

  def perform = push("late", Time.now.to_f)
end

# Fails on its first two runs.
class FailTwice
  include Sidekiq::Job
  sidekiq_options retry: 5
  sidekiq_retry_in { 1 }

  def perform
    runs = Sidekiq.redis { |r| r.incr("runs") }
    raise "on purpose" if runs < 3

    push("third", runs)
  end
end

class Never
  include Sidekiq::Job
  sidekiq_options retry: 0

  def perform = raise("on purpose")
end

# The first run of this job announces its start, and lasts until the worker stops it. The second run ends at once.
class Linger
  include Sidekiq::Job

  def perform
    push("begun", "x")
    sleep 60 if Sidekiq.redis { |r| r.incr("lingered") } == 1
    push("ended", "x")
  end
end

def same(got, want)
  raise "#{got.inspect[0, 300]}, want #{want.inspect[0, 300]}" unless got == want
end

def pop(list)
  _, value = Sidekiq.redis { |r| r.blpop(list, timeout: 30) }
  raise "timeout: #{list}" unless value

  value
end

def eventually(what)
  deadline = Process.clock_gettime(Process::CLOCK_MONOTONIC) + 30
  until yield
    raise "timeout: #{what}" if Process.clock_gettime(Process::CLOCK_MONOTONIC) > deadline

    sleep 0.01
  end
end

# Runs a worker process until the end of the block.
def worker
  pid = spawn("/usr/bin/sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", "5", "--timeout", "4", out: File::NULL, err: File::NULL)
  begin
    yield pid
  ensure
    Process.kill("TERM", pid)
    Process.wait(pid)
  end
  same($?.exitstatus, 0)
end

# Sidekiq deletes a queue with a transaction that changes two keys. It fails if the keys are on different servers. The heartbeat
# of a worker uses such a transaction, too.
def refused
  crossed = 20.times.count do |i|
    Double.set(queue: "refused#{i}").perform_async(1)
    Sidekiq::Queue.new("refused#{i}").clear
    false
  rescue Redis::CommandError => e
    same(e.message.include?("CROSSSLOT Keys in request don't hash to the same slot (see RINGMAIN EXPLAIN)"), true)
    true
  end
  same(crossed > 0, KIND == "sharded")
end

# Checks results, retries, failures, delayed jobs and statistics.
def work
  due = Time.now.to_f + 1
  Late.perform_in(1)
  same(Sidekiq::ScheduledSet.new.size, 1)
  Double.perform_bulk((0...100).map { |n| [n] })
  FailTwice.perform_async
  Never.perform_async
  worker do
    same(Array.new(100) { pop("results").to_i }.sort, (0...100).map { |n| n * 2 })
    same(pop("third"), "3")
    same(pop("late").to_f >= due, true)
    eventually("the worker reports its work") { Sidekiq::Stats.new.processed >= 105 }
    same(Sidekiq::ProcessSet.new.size, 1)
  end
  stats = Sidekiq::Stats.new
  same([stats.processed, stats.failed, stats.enqueued, stats.retry_size], [105, 3, 0, 0])
end

# Runs jobs while the test changes and restarts the servers.
def outlast
  errors = Tempfile.new
  ENV["JOBS_ERRORS"] = errors.path
  jobs = 0
  enqueue = -> { Double.perform_async((jobs += 1) - 1) }
  run_some = lambda do
    2.times { enqueue.call }
    eventually("all jobs have run") { Sidekiq.redis { |r| r.llen("results") } >= jobs }
    same(Sidekiq.redis { |r| r.lrange("results", 0, -1) }.map(&:to_i).sort, (0...jobs).map { |n| n * 2 })
  end
  await_idle = lambda do
    puts "> operate idle"
    same($stdin.gets, "done\n")
  end
  worker do
    run_some.call
    [["add", false], ["remove", false], ["add", true], ["remove", true], ["restart", false]].each do |operation, busy|
      await_idle.call
      puts "> operate #{operation}"
      enqueue.call while busy && !$stdin.wait_readable(0.25)
      same($stdin.gets, "done\n")
      await_idle.call unless operation == "restart"
      run_some.call
    end
  end
  same(errors.read, "")
end

# If a worker stops before its job has finished, it puts the job back into the queue, and the next worker runs it.
def stop
  Linger.perform_async
  worker { pop("begun") }
  same(Sidekiq::Queue.new.size, 1)
  worker { pop("ended") }
end

(STEPS if $PROGRAM_NAME == __FILE__).to_a.each do |step|
  send(step)
  puts "ok #{step}"
rescue StandardError => e
  puts "FAIL #{step}: #{e.class}: #{e.message.inspect[0, 600]}"
end
