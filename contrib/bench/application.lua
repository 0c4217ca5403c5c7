-- A wrk script for one thread, with the visitors of sqlbench/website. Arguments: SESSIONS_FILE POSTS SEED.
local csrf_token = ("x"):rep(32)
local visitors, sent, posts, worker = {}, 0, nil, nil
-- done() reads this global of the thread.
failed = 0

function setup(thread) worker = thread end

function init(args)
    for session in io.lines(args[1]) do
        table.insert(visitors, {
            cookie = ("sessionid=%s; csrftoken=%s"):format(session, csrf_token),
            ["content-type"] = "application/x-www-form-urlencoded",
        })
    end
    posts = tonumber(args[2])
    math.randomseed(tonumber(args[3]))
end

function request()
    local headers, post = visitors[math.random(#visitors)], "/posts/" .. math.random(posts)
    sent = sent + 1
    if sent % 10 == 0 then
        return wrk.format("POST", post .. "/comments", headers, "body=Thanks&csrfmiddlewaretoken=" .. csrf_token)
    end
    return wrk.format("GET", sent % 2 == 0 and "/?page=" .. math.random(10) or post, headers)
end

-- wrk would accept a redirect to the login page.
function response(status)
    if status >= 300 then failed = failed + 1 end
end

function done(summary)
    local errors = summary.errors
    local failures = worker:get("failed") + errors.connect + errors.read + errors.write + errors.timeout
    print("result", summary.requests, summary.duration / 1e6, "failed", failures)
    if failures > 0 or summary.requests == 0 then os.exit(1) end
end
