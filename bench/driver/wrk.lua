-- The wrk script: GET requests for uniformly random keys. Each thread connects to one of the given ports.
-- Environment: PATH_FORMAT, KEY_COUNT, and PORTS as a list separated by spaces.

local ports, requests, threads = {}, {}, 0
for port in os.getenv("PORTS"):gmatch("%d+") do
  ports[#ports + 1] = port
end

function setup(thread)
  thread.addr = wrk.lookup("127.0.0.1", ports[threads % #ports + 1])[1]
  threads = threads + 1
  thread:set("seed", threads)
end

function init()
  math.randomseed(seed)
  for i = 1, tonumber(os.getenv("KEY_COUNT")) do
    requests[i] = wrk.format("GET", os.getenv("PATH_FORMAT"):format(i - 1))
  end
end

function request()
  return requests[math.random(#requests)]
end

function done(summary, latency)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status
  print(summary.requests, failed, summary.duration, latency:percentile(99))
end
