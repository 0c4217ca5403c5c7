-- A wrk script for writers that go on after errors. wrk keeps state by thread, so give it one thread for each connection.
-- Its argument is "writes", for single inserts and batches, or "transactions", for open ones. Each stores a numbered row.
-- It prints "pause FROM TO" if a writer has had no success for a while, and at the end "result SUCCEEDED FAILED".
local ffi = require("ffi")
ffi.cdef("int clock_gettime(int clock, long *time);")

local CLOCK_REALTIME = 0
local SHORTEST_PAUSE = 0.005
local CLOSE = '{"type":"close"}'
local time = ffi.new("long[2]")
local headers = { ["content-type"] = "application/json", authorization = wrk.headers.authorization }
local threads = {}
local uses_transactions, last_success
-- The requests that are left of the current operation.
local steps, baton, number, is_waiting = {}, "null", 0, false
-- done() reads these globals of each thread.
succeeded, failed = 0, 0

local function now()
    ffi.C.clock_gettime(CLOCK_REALTIME, time)
    return tonumber(time[0]) + tonumber(time[1]) / 1e9
end

local function execute(sql) return ('{"type":"execute","stmt":{"sql":"%s"}}'):format(sql) end

local function batch(sql)
    local after = '{"condition":{"type":"ok","step":%d},"stmt":{"sql":"%s"}}'
    local list = { '{"stmt":{"sql":"BEGIN IMMEDIATE"}}', after:format(0, sql), after:format(1, "COMMIT") }
    return ('{"type":"batch","batch":{"steps":[%s]}}'):format(table.concat(list, ","))
end

local function begin_operation()
    number, baton = number + 1, "null"
    local insert = ("INSERT INTO marks (writer, number) VALUES (%d, %d)"):format(writer, number)
    if uses_transactions then
        steps = { execute("BEGIN IMMEDIATE"), execute(insert), execute("COMMIT") .. "," .. CLOSE }
    else
        steps = { (number % 2 == 0 and execute or batch)(insert) .. "," .. CLOSE }
    end
end

-- Closes the stream, as a driver does, so that its transaction keeps no lock.
local function give_up()
    if steps[1] ~= CLOSE then failed = failed + 1 end
    steps = baton ~= "null" and steps[1] ~= CLOSE and { CLOSE } or {}
end

function setup(thread)
    table.insert(threads, thread)
    thread:set("writer", #threads)
end

function init(args)
    uses_transactions, last_success = args[1] == "transactions", now()
end

function request()
    -- The connection has broken. wrk also asks its first thread for a request that it does not send.
    if is_waiting and succeeded > 0 then give_up() end
    if #steps == 0 then begin_operation() end
    is_waiting = true
    return wrk.format("POST", "/v2/pipeline", headers, ('{"baton":%s,"requests":[%s]}'):format(baton, steps[1]))
end

function response(status, _, body)
    is_waiting = false
    if status == 200 then baton = body:match('"baton":("[^"]*")') or "null" end
    if status ~= 200 or body:find('"message":', 1, true) then return give_up() end
    if table.remove(steps, 1) == CLOSE or #steps > 0 then return end
    local moment = now()
    if moment - last_success >= SHORTEST_PAUSE then io.write(("pause %.6f %.6f\n"):format(last_success, moment)) end
    succeeded, last_success = succeeded + 1, moment
end

function done()
    local successes, failures = 0, 0
    for _, thread in ipairs(threads) do
        successes, failures = successes + thread:get("succeeded"), failures + thread:get("failed")
    end
    print("result", successes, failures)
end
