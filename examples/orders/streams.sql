-- In WALLE. The relay writes orders, all workers write mails, and the elected scheduler writes reports.
CREATE OR ALTER STREAM orders (order_id uuid, email text, item text, cents bigint, remind_at timestamptz);
CREATE OR ALTER STREAM mails (id text PRIMARY KEY, order_id uuid, kind text) WITH (writers = 'any');
CREATE OR ALTER STREAM reports (orders bigint, cents bigint, reporter text);

CREATE OR ALTER CONSUMER receipts ON orders WITH (readers = 'any', retry_for = '1d', timeout = '5s');
CREATE OR ALTER CONSUMER reminders ON orders WITH (readers = 'any', retry_for = '1d', timeout = '5s', due = 'remind_at');
