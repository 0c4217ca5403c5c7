-- Queries in the styles of ORMs and reports, on schema.sql. Each follows a line with its name and parameters.
-- An ORDER BY must leave no ties, because the rows are compared with SQLite's in order.

-- Lookups

-- name: find_by_id [777, 1]
SELECT "posts".* FROM "posts" WHERE "posts"."id" = ? LIMIT ?;
-- name: find_by_email ["user42@example.com"]
SELECT "users"."id", "users"."email", "users"."name", "users"."active" FROM "users" WHERE "users"."email" = ? LIMIT 21;
-- name: find_by_name_nocase ["USER42"]
SELECT * FROM `users` WHERE name = ? ORDER BY `users`.`id` LIMIT 1;
-- name: find_by_lower_email ["User42@Example.com"]
SELECT users.id AS users_id, users.name AS users_name FROM users WHERE lower(users.email) = lower(?);
-- name: find_by_partial_index ["post-777"]
SELECT "posts".* FROM "posts" WHERE "posts"."slug" = ? LIMIT 21;
-- name: validate_unique ["user42@example.com", 7, 1]
SELECT 1 AS one FROM "users" WHERE "users"."email" = ? AND "users"."id" != ? LIMIT ?;
-- name: preload_users [3, 5, 8, 13, 21, 34, 55, 89, 144, 233]
SELECT "users".* FROM "users" WHERE "users"."id" IN (?, ?, ?, ?, ?, ?, ?, ?, ?, ?);
-- name: preload_comments [11, 21, 31, 41, 51, 62, 73, 84, -1, 0]
SELECT `comments`.`id`, `comments`.`post_id`, `comments`.`body` FROM `comments`
WHERE `comments`.`post_id` IN (?, ?, ?, ?, ?, ?, ?, ?) LIMIT ? OFFSET ?;
-- name: ids_from_json ["[5, 50, 500, 900, 5000, 50000]"]
SELECT "p"."id", "p"."title" FROM "posts" AS "p" WHERE "p"."id" IN (SELECT "i"."value" FROM json_each(?) AS "i");
-- name: two_indexes ["published", 7]
SELECT "posts"."id", "posts"."title" FROM "posts" WHERE ("posts"."status" = ? AND "posts"."user_id" = ?);
-- name: either_index ["user42@example.com", "user43"]
SELECT "users".* FROM "users" WHERE ("users"."email" = ? OR "users"."name" = ?);
-- name: is_null
SELECT "posts"."id", "posts"."title" FROM "posts" WHERE "posts"."reviewed_at" IS NULL;
-- name: one_day ["2025-03-01T00:00:00Z", "2025-03-01T23:59:59Z"]
SELECT "posts"."id", "posts"."title" FROM "posts" WHERE "posts"."created_at" BETWEEN ? AND ?;
-- name: autocomplete ["user42%"]
SELECT "users"."id", "users"."name" FROM "users" WHERE "users"."name" LIKE ? ESCAPE '\'
ORDER BY "users"."name" ASC LIMIT 10;

-- Declared indexes

-- name: index_lower ["user77@example.com"]
SELECT * FROM jobs WHERE lower(mail) = ?;
-- name: index_json ["key77"]
SELECT * FROM jobs WHERE json_extract(doc, '$.k') = ?;
-- name: index_nocase ["JOB77"]
SELECT * FROM jobs WHERE name = ? COLLATE NOCASE;
-- name: index_mixed_order
SELECT * FROM jobs WHERE state = 'done' ORDER BY prio DESC, at LIMIT 1;
-- name: index_order_prefix
SELECT * FROM jobs ORDER BY at DESC, name LIMIT 20;
-- name: index_partial_bound ["done", 77]
SELECT * FROM jobs WHERE state = ? AND code = ?;
-- name: index_is [77]
SELECT * FROM jobs WHERE worker IS ?;

-- Pages

-- name: first_by_id [20]
SELECT "posts".* FROM "posts" ORDER BY "posts"."id" ASC LIMIT ?;
-- name: newest_by_id [20]
SELECT "posts".* FROM "posts" ORDER BY "posts"."id" DESC LIMIT ?;
-- name: before_id [50000]
SELECT * FROM `posts` WHERE id < ? AND `posts`.`deleted_at` IS NULL ORDER BY id DESC LIMIT 20;
-- name: batch_after_id [500, 1000]
SELECT "posts".* FROM "posts" WHERE "posts"."id" > ? ORDER BY "posts"."id" ASC LIMIT ?;
-- name: oldest_by_time
SELECT "posts"."id", "posts"."title", "posts"."created_at" FROM "posts" ORDER BY "posts"."created_at" ASC LIMIT 20;
-- name: newest_by_time
SELECT "posts"."id", "posts"."title", "posts"."created_at" FROM "posts"
ORDER BY "posts"."created_at" DESC, "posts"."id" DESC LIMIT 20;
-- name: offset_page [20, 980]
SELECT posts.id AS posts_id, posts.title AS posts_title FROM posts ORDER BY posts.created_at DESC LIMIT ? OFFSET ?;
-- name: keyset_page ["2025-01-01T00:00:00Z", 50000, 20]
SELECT id, title, created_at FROM posts WHERE (created_at, id) < (?, ?) ORDER BY created_at DESC, id DESC LIMIT ?;
-- name: forum_oldest [2, 20]
SELECT "posts".* FROM "posts" WHERE "posts"."forum_id" = ? ORDER BY "posts"."created_at" ASC LIMIT ?;
-- name: forum_newest [2, "published", 20]
SELECT "posts".* FROM "posts" WHERE "posts"."deleted_at" IS NULL AND "posts"."forum_id" = ? AND "posts"."status" = ?
ORDER BY "posts"."created_at" DESC LIMIT ?;
-- name: user_newest [7, 10]
SELECT "posts".* FROM "posts" WHERE "posts"."user_id" = ? ORDER BY "posts"."created_at" DESC LIMIT ?;
-- name: status_newest ["draft"]
SELECT "posts"."id", "posts"."title" FROM "posts" WHERE "posts"."status" = ? ORDER BY "posts"."id" DESC LIMIT 25;
-- name: next_pending
SELECT id, user_id, created_at FROM orders WHERE status = 'pending' ORDER BY created_at LIMIT 1;
-- name: most_viewed
SELECT "posts"."id", "posts"."title", "posts"."views" FROM "posts"
ORDER BY "posts"."views" DESC, "posts"."id" ASC LIMIT 10;

-- Counts and extremes

-- name: max_id
SELECT coalesce(max(id), 0) FROM posts;
-- name: max_time
SELECT MAX("posts"."created_at") AS "created_at__max" FROM "posts";
-- name: max_time_in_forum [2]
SELECT MAX("posts"."created_at") FROM "posts" WHERE "posts"."forum_id" = ?;
-- name: min_nullable
SELECT MIN("posts"."reviewed_at") FROM "posts";
-- name: min_with_max
SELECT MIN("posts"."user_id"), MAX("posts"."user_id") FROM "posts";
-- name: count_all
SELECT COUNT(*) AS "__count" FROM "posts";
-- name: count_by_index ["archived"]
SELECT COUNT(*) FROM "posts" WHERE "posts"."status" = ?;
-- name: count_time_since ["2025-01-01T00:00:00Z"]
SELECT COUNT(*) FROM "posts" WHERE "posts"."created_at" >= ?;
-- name: count_time_between ["2025-03-01T00:00:00Z", "2025-05-31T23:59:59Z"]
SELECT COUNT(*) FROM "posts" WHERE "posts"."created_at" BETWEEN ? AND ?;
-- name: count_time_dates
SELECT count(*) FROM posts WHERE created_at >= '2025-01-01' AND created_at < '2025-07-01';
-- name: count_subquery [2]
SELECT count(*) AS count_1 FROM (SELECT posts.id AS posts_id, posts.title AS posts_title FROM posts
WHERE posts.forum_id = ? AND posts.deleted_at IS NULL) AS anon_1;
-- name: count_search ["%slow backup%", "%slow backup%"]
SELECT COUNT(*) AS "__count" FROM "posts" WHERE ("posts"."title" LIKE ? ESCAPE '\' OR "posts"."body" LIKE ? ESCAPE '\');

-- Joins and subqueries

-- name: newest_with_author
SELECT "posts"."id", "posts"."title", "users"."name", "forums"."name" FROM "posts"
INNER JOIN "users" ON ("posts"."user_id" = "users"."id") INNER JOIN "forums" ON ("posts"."forum_id" = "forums"."id")
ORDER BY "posts"."created_at" DESC LIMIT 20;
-- name: comments_with_author [771]
SELECT `comment`.`id`, `comment`.`body`, `user`.`id` AS `user.id`, `user`.`name` AS `user.name`
FROM `comments` AS `comment` LEFT OUTER JOIN `users` AS `user` ON `comment`.`user_id` = `user`.`id`
WHERE `comment`.`post_id` = ? ORDER BY `comment`.`created_at`;
-- name: eager_load_page [7, 20, 0]
SELECT anon_1.posts_id, anon_1.posts_title, comments_1.id AS comments_1_id, comments_1.body AS comments_1_body
FROM (SELECT posts.id AS posts_id, posts.title AS posts_title FROM posts WHERE posts.user_id = ?
      ORDER BY posts.id LIMIT ? OFFSET ?) AS anon_1
LEFT OUTER JOIN comments AS comments_1 ON anon_1.posts_id = comments_1.post_id;
-- name: tags_of_post [771]
SELECT "tags".* FROM "tags" INNER JOIN "post_tags" ON "tags"."id" = "post_tags"."tag_id" WHERE "post_tags"."post_id" = ?;
-- name: posts_by_tag ["tag17", "published"]
SELECT DISTINCT "posts"."id", "posts"."title", "posts"."created_at" FROM "posts"
INNER JOIN "post_tags" ON ("posts"."id" = "post_tags"."post_id") INNER JOIN "tags" ON ("post_tags"."tag_id" = "tags"."id")
WHERE ("tags"."name" = ? AND "posts"."status" = ?) ORDER BY "posts"."created_at" DESC LIMIT 20;
-- name: left_join_two_indexes ["published", 20]
SELECT u.id, count(p.id) FROM users u LEFT JOIN posts p ON p.status = ? AND p.user_id = u.id WHERE u.id <= ? GROUP BY u.id;
-- name: with_comment_count [7]
SELECT "posts"."id", (SELECT count(*) FROM "comments" WHERE "posts"."id" = "comments"."post_id") AS "comments_count"
FROM "posts" WHERE "user_id" = ?;
-- name: last_post_per_forum
SELECT "forums"."name", (SELECT U0."title" FROM "posts" U0 WHERE U0."forum_id" = ("forums"."id")
ORDER BY U0."created_at" DESC LIMIT 1) AS "last_title" FROM "forums";
-- name: where_exists ["EG", "refunded"]
SELECT "id", "email" FROM "users" WHERE "country" = ?
AND EXISTS (SELECT * FROM "orders" WHERE "users"."id" = "orders"."user_id" AND "status" = ?);
-- name: not_exists
SELECT count(*) FROM posts p WHERE NOT EXISTS (SELECT 1 FROM comments c WHERE c.post_id = p.id);
-- name: not_exists_many_children
SELECT count(*) FROM users u WHERE NOT EXISTS (SELECT 1 FROM posts p WHERE p.user_id = u.id);
-- name: not_exists_filtered ["paid"]
SELECT u.id FROM users u WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE o.user_id = u.id AND o.status = ?);
-- name: not_exists_parent
SELECT count(*) FROM comments c WHERE NOT EXISTS (SELECT 1 FROM posts p WHERE p.id = c.post_id);
-- name: where_missing
SELECT "users"."id" FROM "users" LEFT OUTER JOIN "orders" ON "orders"."user_id" = "users"."id" WHERE "orders"."id" IS NULL;
-- name: where_missing_many_children
SELECT f.id FROM forums f LEFT JOIN posts p ON p.forum_id = f.id WHERE p.id IS NULL;
-- name: count_children
SELECT f.name, (SELECT count(*) FROM posts p WHERE p.forum_id = f.id) FROM forums f;
-- name: reply_tree [101]
WITH RECURSIVE thread (id, body, depth) AS (
    SELECT id, body, 0 FROM comments WHERE id = ?
    UNION ALL SELECT c.id, c.body, t.depth + 1 FROM comments c JOIN thread t ON c.parent_id = t.id)
SELECT * FROM thread ORDER BY depth, id;
-- name: activity_feed [7, 7]
SELECT 'post' AS kind, id, created_at FROM posts WHERE user_id = ?
UNION ALL SELECT 'comment', id, created_at FROM comments WHERE user_id = ? ORDER BY created_at DESC, kind LIMIT 20;
-- name: join_unindexed
SELECT count(*) FROM leads l JOIN subscribers s ON l.email = s.email;
-- name: left_join_unindexed
SELECT l.id, l.email FROM leads l LEFT JOIN subscribers s ON s.email = l.email WHERE l.source = 'fair' AND s.id IS NULL;

-- Reports

-- name: count_per_status
SELECT COUNT(*) AS "count_all", "posts"."status" AS "posts_status" FROM "posts" GROUP BY "posts"."status";
-- name: distinct_statuses
SELECT DISTINCT "posts"."status" FROM "posts" ORDER BY "posts"."status" ASC;
-- name: posts_per_day ["2025-12-01T00:00:00Z"]
SELECT date(created_at) AS day, count(*), count(DISTINCT user_id) FROM posts WHERE created_at >= ? GROUP BY day ORDER BY day;
-- name: top_authors
SELECT "users"."id", "users"."name", COUNT("posts"."id") AS "total" FROM "users"
LEFT OUTER JOIN "posts" ON ("users"."id" = "posts"."user_id") GROUP BY "users"."id", "users"."name" ORDER BY 3 DESC, 1 LIMIT 10;
-- name: forum_statistics
SELECT f.name, count(*), avg(p.views), sum(CASE WHEN p.status = 'flagged' THEN 1 ELSE 0 END)
FROM posts p JOIN forums f ON f.id = p.forum_id GROUP BY f.name ORDER BY f.name;
-- name: top_three_per_forum ["2025-12-01T00:00:00Z"]
SELECT * FROM (SELECT forum_id, id, views, row_number() OVER (PARTITION BY forum_id ORDER BY views DESC, id) AS place
               FROM posts WHERE created_at >= ?) WHERE place <= 3 ORDER BY forum_id, place;
-- name: sum_decimal
SELECT SUM("orders"."total") FROM "orders";
-- name: sum_float
SELECT SUM("orders"."weight") FROM "orders";
-- name: revenue_per_month
WITH months AS (SELECT strftime('%Y-%m', created_at) AS month, sum(total) AS revenue FROM orders WHERE status = 'paid' GROUP BY 1)
SELECT month, revenue, sum(revenue) OVER (ORDER BY month) FROM months ORDER BY month;
-- name: revenue_per_country
SELECT u.country, count(*), sum(o.total) AS revenue FROM orders o JOIN users u ON u.id = o.user_id
WHERE o.status = 'paid' AND u.active GROUP BY u.country ORDER BY revenue DESC;
-- name: duplicate_emails
SELECT email, count(*) FROM subscribers GROUP BY email HAVING count(*) > 2;
-- name: count_per_json_field
SELECT json_extract(settings, '$.theme') AS theme, count(*) FROM users GROUP BY theme;
