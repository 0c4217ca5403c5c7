-- A wrk script that runs open transactions over Hrana, with one request for each statement.
-- Arguments: STATEMENTS MAX_ID SECONDS SEED. wrk keeps state by thread, so give it one thread for each connection.
-- Let wrk run longer than SECONDS: each thread finishes its last transaction, so that none keeps the write lock.
local ffi = require("ffi")
ffi.cdef("int clock_gettime(int clock, long *time);")

local CLOCK_MONOTONIC = 1
local time = ffi.new("long[2]")
local headers = { ["content-type"] = "application/json", authorization = wrk.headers.authorization }
local threads, statements = {}, { "BEGIN IMMEDIATE" }
local step, baton = 1, "null"
local id, max_id, seconds
-- done() reads these globals of each thread.
commits, started, finished = 0, nil, nil

local function now()
    ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
    return tonumber(time[0]) + tonumber(time[1]) / 1e9
end

function setup(thread)
    table.insert(threads, thread)
    thread:set("number", #threads)
end

function init(args)
    for sql in args[1]:gmatch("[^; ][^;]*") do table.insert(statements, sql) end
    table.insert(statements, "COMMIT")
    max_id, seconds, started = tonumber(args[2]), tonumber(args[3]), now()
    math.randomseed(tonumber(args[4]) * 1000 + number)
end

function request()
    if step == 1 then id = math.random(max_id) end
    local sql = statements[step]
    local argument = sql:find(":id") and ('{"name":"id","value":{"type":"integer","value":"%d"}}'):format(id) or ""
    local close = step == #statements and ',{"type":"close"}' or ""
    local body = '{"baton":%s,"requests":[{"type":"execute","stmt":{"sql":"%s","named_args":[%s]}}%s]}'
    return wrk.format("POST", "/v2/pipeline", headers, body:format(baton, sql, argument, close))
end

function response(status, _, body)
    if status ~= 200 or body:find('"type":"error"', 1, true) then
        io.stderr:write(statements[step], ": ", body, "\n")
        wrk.thread:stop()
    elseif step < #statements then
        step, baton = step + 1, body:match('"baton":("[^"]*")')
    else
        step, baton, commits = 1, "null", commits + 1
        if now() >= started + seconds then
            finished = now()
            wrk.thread:stop()
        end
    end
end

-- A thread that has not finished, because of an error or a hang, counts as one failure.
function done(summary)
    local errors, first = summary.errors, threads[1]:get("started")
    local total, last, failed = 0, first, errors.connect + errors.read + errors.write
    for _, thread in ipairs(threads) do
        total, last = total + thread:get("commits"), math.max(last, thread:get("finished") or now())
        if not thread:get("finished") then failed = failed + 1 end
    end
    print("result", total, last - first, failed)
end
