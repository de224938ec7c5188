-- In WALLE. The relay writes orders, all workers write mails, and the elected scheduler writes reports.
CREATE STREAM IF NOT EXISTS orders (order_id uuid, email text, item text, cents bigint, remind_at timestamptz);
CREATE STREAM IF NOT EXISTS mails (id text PRIMARY KEY, order_id uuid, kind text) WITH (writers = 'any');
CREATE STREAM IF NOT EXISTS reports (orders bigint, cents bigint, reporter text);

CREATE CONSUMER IF NOT EXISTS receipts ON orders WITH (readers = 'any', retry_for = '1d', timeout = '5s');
CREATE CONSUMER IF NOT EXISTS reminders ON orders WITH (readers = 'any', retry_for = '1d', timeout = '5s', due = 'remind_at');
