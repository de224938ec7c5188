-- migrate:up
ALTER TABLE payments ADD COLUMN currency text NOT NULL DEFAULT 'EUR';

-- migrate:down
ALTER TABLE payments DROP COLUMN currency;
