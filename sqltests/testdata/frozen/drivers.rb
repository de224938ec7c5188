# See TestFrozenNode_Slow: ruby drivers.rb DRIVER URL …
require "pg"
require "timeout"
$stdout.sync = true
DRIVER, *URLS = ARGV
BARE = DRIVER != "ActiveRecord"

def connect(url)
  return PG.connect(url) if BARE

  require "active_record"
  ActiveRecord::Base.establish_connection(url)
  ActiveRecord::Base.connection
end

def first_that_answers
  URLS.each do |url|
    return connect(url)
  rescue StandardError => e
    $stderr.puts e.message
  end
  exit 1
end

def ask(conn)
  Timeout.timeout(5) { BARE ? conn.exec("SHOW walle.node").getvalue(0, 0) : conn.select_value("SHOW walle.node") }
end

conn = first_that_answers
puts ask(conn)
$stdin.read
begin
  ask(conn)
rescue Timeout::Error
  BARE ? conn.close : conn.disconnect!
  puts "gave up"
end
puts ask(first_that_answers)
