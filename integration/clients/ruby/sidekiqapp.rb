# An application on Sidekiq, with three queues; see jobs_kit_test.go. Sidekiq itself loads this file too.

QUEUES = %w[critical default low].freeze

if $PROGRAM_NAME == __FILE__
  role, ENV["REDIS_URL"], ENV["JOBS_FOLDER"] = ARGV
  queues = QUEUES.flat_map { |name| ["--queue", name] }
  exec("/usr/bin/sidekiq", "--require", __FILE__, "--concurrency", "2", *queues) if role == "work"
end

require "sidekiq"

Redis.silence_deprecations = true

class Run
  include Sidekiq::Job

  def perform(number)
    folder = ENV.fetch("JOBS_FOLDER")
    File.write("#{folder}/begun", "#{number}\n", mode: "a")
    sleep 0.05 while File.exist?("#{folder}/hold")
    File.write("#{folder}/ran", "#{number}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  $stdout.sync = true
  $stdin.each_line do |line|
    Run.set(queue: QUEUES[line.to_i % QUEUES.size]).perform_async(line.to_i)
    puts "accepted"
  rescue StandardError => e
    puts "#{e.class}: #{e.message.inspect}"
  end
end
